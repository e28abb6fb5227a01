// Repeats the stories of tests/tests/beyond_temporal.rs until SIGTERM.
//
// Usage: everything beyond. Environment: ADDRESS. Prints READY, then DONE with the number of rounds.
// A failed check ends the program.
package main

import (
	"context"
	"errors"
	"fmt"
	"os/signal"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"go.temporal.io/api/common/v1"
	"go.temporal.io/api/enums/v1"
	"go.temporal.io/api/serviceerror"
	"go.temporal.io/api/taskqueue/v1"
	"go.temporal.io/api/workflowservice/v1"
	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/temporal"
	"google.golang.org/protobuf/types/known/durationpb"
)

const (
	// The configuration limits the activities of the first queue, and a call those of the second.
	beyondQueue, beyondCallQueue = "go", "go-call"
	beyondRoundLimit             = 90 * time.Second
)

// beyondRound plays each story once. Its methods panic when a check fails.
type beyondRound struct {
	ctx    context.Context
	client client.Client
	name   string
}

func beyond(connection client.Client) {
	playing, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	first := beyondRound{playing, connection, "set-up"}
	first.limitByCall()
	for _, queue := range []string{beyondQueue, beyondCallQueue} {
		first.succeeds(beyondWorker(connection, queue).Start())
	}
	fmt.Println("READY")
	rounds := 0
	for ; rounds == 0 || playing.Err() == nil; rounds++ {
		ctx, cancel := context.WithTimeout(context.Background(), beyondRoundLimit)
		r := beyondRound{ctx, connection, fmt.Sprint(beyondQueue, "-", rounds)}
		var stories sync.WaitGroup
		for _, story := range []func(){r.limitOfWorkflows, r.queuedStarts, r.limitsOfActivities, r.retention, r.eagerActivity} {
			stories.Go(story)
		}
		stories.Wait()
		cancel()
	}
	fmt.Println("DONE", rounds)
}

func (r beyondRound) require(holds bool, found any) {
	if !holds {
		panic(fmt.Sprintf("%s: found %v", r.name, found))
	}
}

func (r beyondRound) succeeds(err error) {
	r.require(err == nil, err)
}

func (r beyondRound) isFound(err error) bool {
	r.require(err == nil || errors.As(err, new(*serviceerror.NotFound)), err)
	return err == nil
}

// start starts a workflow whose fairness key is the first part of its id.
func (r beyondRound) start(kind, suffix string, args ...any) client.WorkflowRun {
	key, _, _ := strings.Cut(r.name+suffix, "/")
	options := client.StartWorkflowOptions{
		ID:                  r.name + suffix,
		TaskQueue:           beyondQueue,
		WorkflowTaskTimeout: beyondTaskLimit,
		Priority:            temporal.Priority{FairnessKey: key},
	}
	run, err := r.client.ExecuteWorkflow(r.ctx, options, kind, args...)
	r.succeeds(err)
	return run
}

func (r beyondRound) signal(run client.WorkflowRun) {
	r.succeeds(r.client.SignalWorkflow(r.ctx, run.GetID(), "", "end", nil))
}

func (r beyondRound) end(runs ...client.WorkflowRun) {
	for _, run := range runs {
		r.signal(run)
	}
	for _, run := range runs {
		r.succeeds(run.Get(r.ctx, nil))
	}
}

// lists compares the last parts of the ids. Each page has one workflow.
func (r beyondRound) lists(query string, expected ...string) {
	var found []string
	request := &workflowservice.ListWorkflowExecutionsRequest{Query: query, PageSize: 1}
	for hasMore := true; hasMore; {
		page, err := r.client.ListWorkflow(r.ctx, request)
		r.succeeds(err)
		for _, run := range page.Executions {
			_, role, _ := strings.Cut(run.Execution.WorkflowId, "/")
			found = append(found, role)
		}
		request.NextPageToken, hasMore = page.NextPageToken, len(page.NextPageToken) > 0
	}
	r.require(slices.Equal(found, expected), found)
}

func (r beyondRound) limitOfWorkflows() {
	first, second := r.start("Sync", "/first"), r.start("Sync", "/second")
	cancelled, signalled := r.start("Sync", "/cancelled"), r.start("Sync", "/signalled")
	r.end(r.start("Sync", "-other/first"))
	waiting := "SteadfastWaitsFor = 'sync' AND WorkflowId LIKE '" + r.name + "/%' ORDER BY WorkflowId"
	r.lists(waiting, "cancelled", "signalled")
	r.signal(signalled)
	_, err := r.client.UpdateWorkflow(r.ctx, client.UpdateWorkflowOptions{
		WorkflowID: signalled.GetID(), UpdateName: "change", WaitForStage: client.WorkflowUpdateStageCompleted,
	})
	r.require(errors.As(err, new(*serviceerror.FailedPrecondition)) && strings.Contains(err.Error(), "sync"), err)
	r.succeeds(r.client.CancelWorkflow(r.ctx, cancelled.GetID(), ""))
	err = cancelled.Get(r.ctx, nil)
	r.require(temporal.IsCanceledError(err), err)
	var child string
	r.succeeds(r.start("Parent", "/parent", r.name+"/child").Get(r.ctx, &child))
	r.require(child == "cancelled", child)
	r.lists(waiting, "signalled")
	r.end(first, second)
	r.succeeds(signalled.Get(r.ctx, nil))
}

func (r beyondRound) queuedStarts() {
	first, second, third := r.start("Step", "-order/1"), r.start("Step", "-order/2"), r.start("Step", "-order/3")
	r.end(third, second, first)
	r.lists("WorkflowId LIKE '"+r.name+"-order/_' ORDER BY CloseTime ASC", "1", "2", "3")
}

func (r beyondRound) limitsOfActivities() {
	byKey, byCall := r.start("Fan", "-fan/key", beyondQueue), r.start("Fan", "-fan/call", beyondCallQueue)
	r.succeeds(errors.Join(byKey.Get(r.ctx, nil), byCall.Get(r.ctx, nil)))
}

func (r beyondRound) retention() {
	failed := r.start("Report", "-report/failed", "failed")
	err := failed.Get(r.ctx, nil)
	r.require(temporal.IsApplicationError(err), err)
	completed := r.start("Report", "-report/completed", "completed")
	for {
		if _, err := r.client.DescribeWorkflow(r.ctx, completed.GetID(), ""); !r.isFound(err) {
			break
		}
		time.Sleep(200 * time.Millisecond)
	}
	kept, err := r.client.DescribeWorkflow(r.ctx, failed.GetID(), "")
	r.succeeds(err)
	r.require(kept.Status == enums.WORKFLOW_EXECUTION_STATUS_FAILED, kept.Status)
}

// eagerActivity starts with a raw call, because the SDK has no option for this. No worker polls the queue.
func (r beyondRound) eagerActivity() {
	var id, result string
	var token []byte
	// If a killed leader took the answer, a retry gets no task. The SDK does not retry raw calls.
	for attempt := 0; len(token) == 0; attempt++ {
		id = fmt.Sprint(r.name, "-", attempt)
		started, err := r.client.WorkflowService().StartActivityExecution(r.ctx, &workflowservice.StartActivityExecutionRequest{
			Namespace:             client.DefaultNamespace,
			ActivityId:            id,
			RequestId:             id,
			ActivityType:          &common.ActivityType{Name: "Work"},
			TaskQueue:             &taskqueue.TaskQueue{Name: "no worker"},
			StartToCloseTimeout:   durationpb.New(beyondRoundLimit),
			RequestEagerExecution: true,
		})
		if token = started.GetEagerActivityTask().GetTaskToken(); len(token) == 0 {
			r.require(r.ctx.Err() == nil, err)
			time.Sleep(200 * time.Millisecond)
		}
	}
	// A retry of the completion finds no attempt.
	r.isFound(r.client.CompleteActivity(r.ctx, token, r.name, nil))
	r.succeeds(r.client.GetActivityHandle(client.GetActivityHandleOptions{ActivityID: id}).Get(r.ctx, &result))
	r.require(result == r.name, result)
}

func (r beyondRound) limitByCall() {
	updated, err := r.client.WorkflowService().UpdateTaskQueueConfig(r.ctx, &workflowservice.UpdateTaskQueueConfigRequest{
		Namespace:     client.DefaultNamespace,
		TaskQueue:     beyondCallQueue,
		TaskQueueType: enums.TASK_QUEUE_TYPE_ACTIVITY,
		UpdateQueueConcurrencyLimit: &workflowservice.UpdateTaskQueueConfigRequest_ConcurrencyLimitUpdate{
			ConcurrencyLimit: &taskqueue.ConcurrencyLimit{ConcurrentTasks: 2},
		},
	})
	r.succeeds(err)
	r.require(updated.Config.GetQueueConcurrencyLimit().GetConcurrencyLimit().GetConcurrentTasks() == 2, updated)
}
