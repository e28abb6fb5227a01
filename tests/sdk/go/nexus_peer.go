// A Nexus service and its callers, the same as in tests/tests/sdk_worker/service.rs.
//
// Usage: everything nexus-peer ADDRESS TASK_QUEUE
package main

import (
	"context"
	"errors"
	"os"
	"strings"

	"github.com/nexus-rpc/sdk-go/nexus"
	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/log"
	"go.temporal.io/sdk/temporal"
	"go.temporal.io/sdk/temporalnexus"
	"go.temporal.io/sdk/worker"
	"go.temporal.io/sdk/workflow"
)

func peerJob(ctx workflow.Context, id string) (string, error) {
	if strings.HasSuffix(id, "fails") {
		return "", temporal.NewApplicationError("the job failed", "Broken")
	}
	return "finished", workflow.Await(ctx, func() bool { return strings.HasSuffix(id, "done") })
}

func peerJobOptions(_ context.Context, id string, _ nexus.StartOperationOptions) (client.StartWorkflowOptions, error) {
	return client.StartWorkflowOptions{ID: id}, nil
}

func peerEcho(_ context.Context, text string, _ nexus.StartOperationOptions) (string, error) {
	switch text {
	case "refuse":
		return "", nexus.NewHandlerErrorf(nexus.HandlerErrorTypeBadRequest, "refused")
	case "fail":
		return "", nexus.NewOperationFailedErrorf("no money")
	case "give up":
		return "", nexus.NewOperationCanceledErrorf("given up")
	}
	return text, nil
}

func peerOutcome(ctx workflow.Context, operation workflow.Future) (string, error) {
	var result string
	var handler *nexus.HandlerError
	var application *temporal.ApplicationError
	err := operation.Get(ctx, &result)
	switch {
	case errors.As(err, &handler):
		return string(handler.Type), nil
	case temporal.IsCanceledError(err):
		return "canceled", nil
	case errors.As(err, &application):
		return "failed: " + application.Message(), nil
	}
	return result, err
}

func peerCall(ctx workflow.Context, endpoint, operation, text string) (string, error) {
	peer := workflow.NewNexusClient(endpoint, "peer")
	return peerOutcome(ctx, peer.ExecuteOperation(ctx, operation, text, workflow.NexusOperationOptions{}))
}

func peerCancel(ctx workflow.Context, endpoint, id, _ string) (string, error) {
	scope, cancel := workflow.WithCancel(ctx)
	job := workflow.NewNexusClient(endpoint, "peer").ExecuteOperation(scope, "job", id, workflow.NexusOperationOptions{})
	if err := job.GetNexusOperationExecution().Get(ctx, nil); err != nil {
		return "", err
	}
	cancel()
	outcome, err := peerOutcome(ctx, job)
	err = errors.Join(err, workflow.UpsertMemo(ctx, map[string]any{"outcome": outcome}))
	workflow.GetSignalChannel(ctx, "end").Receive(ctx, nil)
	return outcome, err
}

func nexusPeer(logger log.Logger) (string, error) {
	connection, err := client.Dial(client.Options{HostPort: os.Args[2], Logger: logger})
	if err != nil {
		return "", err
	}
	service := nexus.NewService("peer")
	service.MustRegister(
		nexus.NewSyncOperation("echo", peerEcho),
		temporalnexus.NewWorkflowRunOperation("job", peerJob, peerJobOptions),
	)
	w := worker.New(connection, os.Args[3], worker.Options{})
	w.RegisterNexusService(service)
	w.RegisterWorkflow(peerJob)
	w.RegisterWorkflowWithOptions(peerCall, workflow.RegisterOptions{Name: "Call"})
	w.RegisterWorkflowWithOptions(peerCancel, workflow.RegisterOptions{Name: "Cancel"})
	return "stopped", w.Run(worker.InterruptCh())
}
