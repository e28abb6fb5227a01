// The Go worker of tests/moving/waits.py. tests/moving/worker.py explains the workflow.
//
// Usage: everything moving work|replay
package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"go.temporal.io/api/workflowservice/v1"
	"go.temporal.io/sdk/activity"
	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/log"
	"go.temporal.io/sdk/temporal"
	"go.temporal.io/sdk/worker"
	"go.temporal.io/sdk/workflow"
)

func movingNote(ctx context.Context, label string) error {
	ledger, err := os.OpenFile(os.Getenv("LEDGER"), os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o644)
	if err != nil {
		return err
	}
	run := activity.GetInfo(ctx).WorkflowExecution
	_, err = fmt.Fprintln(ledger, run.ID, run.RunID, label)
	return errors.Join(err, ledger.Close())
}

func movingActivity(ctx context.Context, kind string) (string, error) {
	info := activity.GetInfo(ctx)
	switch {
	case kind == "token":
		if err := movingNote(ctx, fmt.Sprintf("token=%x", info.TaskToken)); err != nil {
			return "", err
		}
		return "", activity.ErrResultPending
	case kind == "backoff" && info.Attempt == 1:
		return "", errors.New("not yet")
	case kind == "backoff":
		return fmt.Sprint("attempt ", info.Attempt), nil
	case activity.HasHeartbeatDetails(ctx):
		var progress int
		err := activity.GetHeartbeatDetails(ctx, &progress)
		return fmt.Sprintf("attempt %d resumed at %d", info.Attempt, progress), err
	}
	for ctx.Err() == nil {
		activity.RecordHeartbeat(ctx, 42)
		time.Sleep(200 * time.Millisecond)
	}
	return "", ctx.Err()
}

// Parked runs an activity, waits as kind says, and runs another activity.
func Parked(ctx workflow.Context, kind string, waitSeconds, link int) (string, error) {
	var signals []string
	workflow.Go(ctx, func(ctx workflow.Context) {
		for {
			var value string
			workflow.GetSignalChannel(ctx, "go").Receive(ctx, &value)
			signals = append(signals, value)
		}
	})
	err := workflow.SetUpdateHandler(ctx, "hold", func(ctx workflow.Context) (string, error) {
		err := workflow.Await(ctx, func() bool { return len(signals) > 0 })
		return "held until " + strings.Join(signals, " "), err
	})
	if err != nil {
		return "", err
	}
	ctx = workflow.WithStartToCloseTimeout(ctx, 24*time.Hour)
	if err := workflow.ExecuteActivity(ctx, movingNote, "before").Get(ctx, nil); err != nil {
		return "", err
	}
	result, err := movingWait(ctx, kind, waitSeconds, link, &signals)
	if err != nil {
		return "", err
	}
	return result, workflow.ExecuteActivity(ctx, movingNote, "after").Get(ctx, nil)
}

func movingWait(ctx workflow.Context, kind string, waitSeconds, link int, signals *[]string) (result string, err error) {
	wait, info := time.Duration(waitSeconds)*time.Second, workflow.GetInfo(ctx)
	switch kind {
	case "timer":
		return kind, workflow.Sleep(ctx, wait)
	case "heartbeat", "backoff", "token":
		retries := temporal.RetryPolicy{InitialInterval: 100 * time.Millisecond}
		if kind == "backoff" {
			retries.InitialInterval = wait
		} else if kind == "heartbeat" {
			ctx = workflow.WithHeartbeatTimeout(ctx, wait)
		}
		err = workflow.ExecuteActivity(workflow.WithRetryPolicy(ctx, retries), movingActivity, kind).Get(ctx, &result)
		return result, err
	case "signal", "update", "buffered":
		err = workflow.Await(ctx, func() bool { return len(*signals) > 1 || kind != "buffered" && len(*signals) > 0 })
		return strings.Join(*signals, " "), err
	case "child":
		ctx = workflow.WithWorkflowID(ctx, info.WorkflowExecution.ID+"-child")
		err = workflow.ExecuteChildWorkflow(ctx, Parked, "signal", 0, 0).Get(ctx, &result)
		return "child: " + result, err
	case "chain":
		err = workflow.Await(ctx, func() bool { return link != 2 || len(*signals) > 0 })
		if err == nil && link < 3 {
			err = workflow.NewContinueAsNewError(ctx, Parked, kind, waitSeconds, link+1)
		}
		return fmt.Sprint("link ", link), err
	case "retry":
		if info.Attempt == 1 {
			return "", errors.New("not yet")
		}
		return fmt.Sprint("attempt ", info.Attempt), nil
	}
	return kind, nil
}

func moving(logger log.Logger) (string, error) {
	options := client.Options{HostPort: os.Getenv("ADDRESS"), Namespace: os.Getenv("NAMESPACE"), Logger: logger}
	if file := os.Getenv("CA_FILE"); file != "" {
		certificates, err := os.ReadFile(file)
		if err != nil {
			return "", err
		}
		options.ConnectionOptions.TLS = &tls.Config{RootCAs: x509.NewCertPool()}
		options.ConnectionOptions.TLS.RootCAs.AppendCertsFromPEM(certificates)
	}
	connection, err := client.Dial(options)
	if err != nil {
		return "", err
	}
	if os.Args[2] == "replay" {
		return movingReplay(connection, options.Namespace, logger)
	}
	w := worker.New(connection, os.Getenv("TASK_QUEUE"), worker.Options{MaxHeartbeatThrottleInterval: time.Second})
	w.RegisterWorkflow(Parked)
	w.RegisterActivity(movingNote)
	w.RegisterActivity(movingActivity)
	return "stopped", w.Run(worker.InterruptCh())
}

func movingReplay(connection client.Client, namespace string, logger log.Logger) (string, error) {
	ctx, replayer := context.Background(), worker.NewWorkflowReplayer()
	replayer.RegisterWorkflow(Parked)
	listed, err := connection.ListWorkflow(ctx, &workflowservice.ListWorkflowExecutionsRequest{Query: os.Getenv("QUERY")})
	if err != nil {
		return "", err
	}
	for _, row := range listed.Executions {
		run := workflow.Execution{ID: row.Execution.WorkflowId, RunID: row.Execution.RunId}
		if err := replayer.ReplayWorkflowExecution(ctx, connection.WorkflowService(), logger, namespace, run); err != nil {
			return "", fmt.Errorf("%s: %w", run.ID, err)
		}
	}
	return fmt.Sprint("REPLAYED ", len(listed.Executions)), nil
}
