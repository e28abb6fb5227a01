package main

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/nexus-rpc/sdk-go/nexus"
	enums "go.temporal.io/api/enums/v1"
	nexuspb "go.temporal.io/api/nexus/v1"
	"go.temporal.io/api/operatorservice/v1"
	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/temporal"
	"go.temporal.io/sdk/temporalnexus"
	"go.temporal.io/sdk/worker"
	"go.temporal.io/sdk/workflow"
)

// The name of the endpoint, of its service and of its queue.
const billing = "billing"

// Order is the input of a caller and of its operation.
type Order struct {
	// `quote` answers at once, and `charge` runs the workflow Charge.
	Operation string
	// One of `succeed`, `fail`, `retry` and `cancel`.
	Plan string
	// The id of the handler's workflow.
	ID string
}

// Charge is the handler's workflow.
func Charge(ctx workflow.Context, order Order) (string, error) {
	switch order.Plan {
	case "fail":
		return "", temporal.NewApplicationError("no money", "Declined")
	case "cancel":
		return "", workflow.Await(ctx, func() bool { return false })
	}
	return "charged", workflow.Sleep(ctx, 300*time.Millisecond)
}

// Caller calls one operation, and returns how it ended.
func Caller(ctx workflow.Context, order Order) (string, error) {
	cancellable, cancel := workflow.WithCancel(ctx)
	operation := workflow.NewNexusClient(billing, billing).
		ExecuteOperation(cancellable, order.Operation, order, workflow.NexusOperationOptions{})
	if order.Plan == "cancel" && operation.GetNexusOperationExecution().Get(ctx, nil) == nil {
		cancel()
	}
	var result string
	var failure *temporal.ApplicationError
	switch err := operation.Get(ctx, &result); {
	case temporal.IsCanceledError(err):
		return "canceled", nil
	case errors.As(err, &failure):
		return "failed: " + failure.Message(), nil
	default:
		return result, err
	}
}

func startHandler(s story) {
	var seen sync.Map
	quote := nexus.NewSyncOperation("quote", func(_ context.Context, order Order, options nexus.StartOperationOptions) (string, error) {
		if order.Plan == "fail" {
			return "", nexus.NewOperationFailedErrorf("no price")
		}
		// Each attempt has the same request id.
		if _, isRetry := seen.LoadOrStore(options.RequestID, true); order.Plan == "retry" && !isRetry {
			return "", nexus.NewHandlerErrorf(nexus.HandlerErrorTypeUnavailable, "not yet")
		}
		return "quoted", nil
	})
	charge := temporalnexus.NewWorkflowRunOperation("charge", Charge,
		func(_ context.Context, order Order, _ nexus.StartOperationOptions) (client.StartWorkflowOptions, error) {
			return client.StartWorkflowOptions{ID: order.ID, WorkflowTaskTimeout: taskLimit}, nil
		})
	service := nexus.NewService(billing)
	s.check(service.Register(quote, charge))
	w := worker.New(s.client, billing, worker.Options{})
	w.RegisterNexusService(service)
	w.RegisterWorkflow(Charge)
	s.check(w.Start())
}

func createEndpoint(s story) {
	target := &nexuspb.EndpointTarget_Worker{Namespace: client.DefaultNamespace, TaskQueue: billing}
	_, err := s.client.OperatorService().CreateNexusEndpoint(s, &operatorservice.CreateNexusEndpointRequest{
		Spec: &nexuspb.EndpointSpec{
			Name:   billing,
			Target: &nexuspb.EndpointTarget{Variant: &nexuspb.EndpointTarget_Worker_{Worker: target}},
		},
	})
	s.check(err)
}

// nexusCalls calls operations with each plan at once. Each must end once, in its own way.
func nexusCalls(s story) {
	var ended sync.WaitGroup
	for _, call := range [][3]string{
		{"quote", "succeed", "quoted"},
		{"quote", "retry", "quoted"},
		{"quote", "fail", "failed: no price"},
		{"charge", "succeed", "charged"},
		{"charge", "fail", "failed: no money"},
		{"charge", "cancel", "canceled"},
	} {
		ended.Go(func() {
			id := s.name + "-" + call[0] + "-" + call[1]
			order := Order{Operation: call[0], Plan: call[1], ID: id + "-handler"}
			var result string
			s.check(s.start(id, callerQueue, Caller, order).Get(s, &result))
			s.equal(result, call[2])
			ends := s.events(id, enums.EVENT_TYPE_NEXUS_OPERATION_COMPLETED, enums.EVENT_TYPE_NEXUS_OPERATION_FAILED,
				enums.EVENT_TYPE_NEXUS_OPERATION_CANCELED, enums.EVENT_TYPE_NEXUS_OPERATION_TIMED_OUT)
			s.equal(len(ends), 1)
			if order.Operation != "charge" {
				return
			}
			started := s.events(id, enums.EVENT_TYPE_NEXUS_OPERATION_STARTED)
			s.equal(len(started), 1)
			s.equal(len(started[0].Links), 1)
			s.equal(started[0].Links[0].GetWorkflowEvent().GetWorkflowId(), order.ID)
			s.equal(len(s.describe(order.ID).Callbacks), 1)
			s.await(enums.CALLBACK_STATE_SUCCEEDED, func() any { return s.describe(order.ID).Callbacks[0].State })
		})
	}
	ended.Wait()
}
