// With the argument `teams`, the program repeats three stories until SIGTERM: a rollout of a new
// version (teams_rollout.go), calls of another team's Nexus service (teams_nexus.go), and a pause.
// With `workers`, it only runs the workers of these stories, for a test of the `temporal` command.
//
// Environment: ADDRESS. Prints READY, then DONE with counts or WRONG with the first reason.

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"reflect"
	"runtime"
	"sync"
	"syscall"
	"time"

	enums "go.temporal.io/api/enums/v1"
	historypb "go.temporal.io/api/history/v1"
	"go.temporal.io/api/serviceerror"
	"go.temporal.io/api/workflowservice/v1"
	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/worker"
	"go.temporal.io/sdk/workflow"
)

const (
	// The queue of the workflows that are not versioned.
	callerQueue = "callers"
	// Limit of one story. A lost task times out after taskLimit.
	storyLimit = time.Minute
	taskLimit  = 2 * time.Second
)

// story is one round of a story.
type story struct {
	context.Context
	client client.Client
	name   string
}

// wrong ends the program, and names the line of the story that called the failed check.
func (s story) wrong(format string, args ...any) {
	_, file, line, _ := runtime.Caller(2)
	fmt.Printf("WRONG %s, %s:%d: %s\n", s.name, file, line, fmt.Sprintf(format, args...))
	os.Exit(1)
}

func (s story) check(err error) {
	if err != nil {
		s.wrong("%v", err)
	}
}

func (s story) equal(found any, expected any) {
	if !reflect.DeepEqual(found, expected) {
		s.wrong("found %v, expected %v", found, expected)
	}
}

// await asks until the answer is the expected one.
func (s story) await(expected any, ask func() any) {
	for found := ask(); !reflect.DeepEqual(found, expected); found = ask() {
		if s.Err() != nil {
			s.wrong("found %v, waited for %v", found, expected)
		}
		time.Sleep(turnPause)
	}
}

// retry repeats a raw call while the cluster is unavailable. The SDK retries only its own calls.
func retry[Request, Response, Option any](
	s story, call func(context.Context, Request, ...Option) (Response, error), request Request,
) error {
	for {
		_, err := call(s, request)
		if _, isUnavailable := errors.AsType[*serviceerror.Unavailable](err); !isUnavailable {
			return err
		}
		time.Sleep(turnPause)
	}
}

func (s story) start(id string, queue string, kind any, args ...any) client.WorkflowRun {
	options := client.StartWorkflowOptions{ID: id, TaskQueue: queue, WorkflowTaskTimeout: taskLimit}
	run, err := s.client.ExecuteWorkflow(s, options, kind, args...)
	s.check(err)
	return run
}

// events returns the events of a workflow that have one of these types.
func (s story) events(id string, kinds ...enums.EventType) (found []*historypb.HistoryEvent) {
	for history := s.client.GetWorkflowHistory(s, id, "", false, 0); history.HasNext(); {
		event, err := history.Next()
		s.check(err)
		for _, kind := range kinds {
			if event.EventType == kind {
				found = append(found, event)
			}
		}
	}
	return found
}

func (s story) describe(id string) *workflowservice.DescribeWorkflowExecutionResponse {
	described, err := s.client.DescribeWorkflowExecution(s, id, "")
	s.check(err)
	return described
}

// Signalled ends with the signal `end`.
func Signalled(ctx workflow.Context) error {
	workflow.GetSignalChannel(ctx, "end").Receive(ctx, nil)
	return nil
}

// pause shows that a paused workflow keeps a signal, and acts on it only after the pause.
func pause(s story) {
	service := s.client.WorkflowService()
	run := s.start(s.name, callerQueue, Signalled)
	s.await(1, func() any { return len(s.events(s.name, enums.EVENT_TYPE_WORKFLOW_TASK_COMPLETED)) })
	s.check(retry(s, service.PauseWorkflowExecution, &workflowservice.PauseWorkflowExecutionRequest{
		Namespace: client.DefaultNamespace, WorkflowId: s.name, RequestId: "pause", Reason: "a test",
	}))
	s.check(s.client.SignalWorkflow(s, s.name, "", "end", nil))
	// Leaves time for a wrong task, and for a change of the leader.
	time.Sleep(time.Second)
	s.equal(s.describe(s.name).WorkflowExecutionInfo.Status, enums.WORKFLOW_EXECUTION_STATUS_PAUSED)
	s.equal(len(s.events(s.name, enums.EVENT_TYPE_WORKFLOW_TASK_COMPLETED)), 1)
	err := retry(s, service.UnpauseWorkflowExecution, &workflowservice.UnpauseWorkflowExecutionRequest{
		Namespace: client.DefaultNamespace, WorkflowId: s.name, RequestId: "unpause",
	})
	// If a killed leader took the answer, the retry finds the workflow running or closed.
	if err != nil && s.describe(s.name).WorkflowExecutionInfo.Status == enums.WORKFLOW_EXECUTION_STATUS_PAUSED {
		s.check(err)
	}
	s.check(run.Get(s, nil))
	s.equal(len(s.events(s.name, enums.EVENT_TYPE_WORKFLOW_EXECUTION_PAUSED)), 1)
	s.equal(len(s.events(s.name, enums.EVENT_TYPE_WORKFLOW_EXECUTION_UNPAUSED)), 1)
}

func teams(connection client.Client, onlyWorkers bool) {
	playing, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	setUp := story{playing, connection, "set-up"}
	callers := worker.New(connection, callerQueue, worker.Options{})
	callers.RegisterWorkflow(Caller)
	callers.RegisterWorkflow(Signalled)
	setUp.check(callers.Start())
	startHandler(setUp)
	if onlyWorkers {
		startVersion(story{playing, connection, "shop"}, "1")
		startVersion(story{playing, connection, "shop"}, "2")
		fmt.Println("READY")
		<-playing.Done()
		return
	}
	createEndpoint(setUp)
	fmt.Println("READY")
	var ended sync.WaitGroup
	rounds := map[string]*int{"rollout": new(0), "nexus": new(0), "pause": new(0)}
	for name, play := range map[string]func(story){"rollout": rollout, "nexus": nexusCalls, "pause": pause} {
		ended.Go(func() {
			for round := rounds[name]; *round == 0 || playing.Err() == nil; *round++ {
				limited, cancel := context.WithTimeout(context.Background(), storyLimit)
				play(story{limited, connection, fmt.Sprintf("%s-%d", name, *round)})
				cancel()
			}
		})
	}
	ended.Wait()
	fmt.Printf("DONE %d rollouts, %d rounds of Nexus, %d pauses\n", *rounds["rollout"], *rounds["nexus"], *rounds["pause"])
}
