// The workflows of beyond.go.
package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"go.temporal.io/sdk/activity"
	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/temporal"
	"go.temporal.io/sdk/worker"
	"go.temporal.io/sdk/workflow"
)

// A killed leader may take a task with it.
const beyondTaskLimit = 3 * time.Second

func beyondWorker(connection client.Client, queue string) worker.Worker {
	w := worker.New(connection, queue, worker.Options{})
	workflows := map[string]any{"Sync": holdPlace, "Step": holdPlace, "Parent": cancelChild, "Fan": fanOut, "Report": endAsTold}
	for name, code := range workflows {
		w.RegisterWorkflowWithOptions(code, workflow.RegisterOptions{Name: name})
	}
	work := func(context.Context) error {
		time.Sleep(100 * time.Millisecond)
		return nil
	}
	w.RegisterActivityWithOptions(work, activity.RegisterOptions{Name: "Work"})
	return w
}

func holdPlace(ctx workflow.Context) error {
	workflow.GetSignalChannel(ctx, "end").Receive(ctx, nil)
	return nil
}

// cancelChild cancels a child, which inherits the fairness key.
func cancelChild(ctx workflow.Context, childID string) (string, error) {
	options := workflow.ChildWorkflowOptions{WorkflowID: childID, WaitForCancellation: true}
	childCtx, cancel := workflow.WithCancel(workflow.WithChildOptions(ctx, options))
	child := workflow.ExecuteChildWorkflow(childCtx, "Sync")
	if err := child.GetChildWorkflowExecution().Get(ctx, nil); err != nil {
		return "", err
	}
	cancel()
	if err := child.Get(ctx, nil); !temporal.IsCanceledError(err) {
		return fmt.Sprint(err), nil
	}
	return "cancelled", nil
}

func fanOut(ctx workflow.Context, queue string) (err error) {
	var activities []workflow.Future
	for _, key := range "aabbcc" {
		options := workflow.ActivityOptions{
			TaskQueue:           queue,
			StartToCloseTimeout: beyondTaskLimit,
			Priority:            temporal.Priority{FairnessKey: string(key)},
		}
		activities = append(activities, workflow.ExecuteActivity(workflow.WithActivityOptions(ctx, options), "Work"))
	}
	for _, one := range activities {
		err = errors.Join(err, one.Get(ctx, nil))
	}
	return err
}

func endAsTold(_ workflow.Context, ending string) error {
	if ending == "failed" {
		return temporal.NewApplicationError("no data", "")
	}
	return nil
}
