package main

import (
	"context"
	"fmt"
	"time"

	enums "go.temporal.io/api/enums/v1"
	"go.temporal.io/sdk/activity"
	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/temporal"
	"go.temporal.io/sdk/worker"
	"go.temporal.io/sdk/workflow"
)

// A ramp takes the first of these workflow ids from 7 % on, and the second from 95 % on.
const earlyID, lateID = "abcdef", "abcdefghij"

// startVersion starts a worker of the story's deployment. Its workflows answer the update `builds`
// with the builds that ran the workflow and its activity, and end with the signal `end`.
func startVersion(s story, build string) worker.Worker {
	version := worker.WorkerDeploymentVersion{DeploymentName: s.name, BuildID: build}
	w := worker.New(s.client, s.name, worker.Options{
		DeploymentOptions:      worker.DeploymentOptions{UseVersioning: true, Version: version},
		DisableEagerActivities: true,
	})
	builds := func(ctx workflow.Context) (string, error) {
		retries := &temporal.RetryPolicy{InitialInterval: turnPause}
		ctx = workflow.WithActivityOptions(ctx, workflow.ActivityOptions{StartToCloseTimeout: taskLimit, RetryPolicy: retries})
		var ofActivity string
		err := workflow.ExecuteActivity(ctx, "Build").Get(ctx, &ofActivity)
		return fmt.Sprintf("workflow %s, activity %s", build, ofActivity), err
	}
	run := func(ctx workflow.Context) error {
		if err := workflow.SetUpdateHandler(ctx, "builds", builds); err != nil {
			return err
		}
		return Signalled(ctx)
	}
	w.RegisterWorkflowWithOptions(run, workflow.RegisterOptions{Name: "Pinned", VersioningBehavior: workflow.VersioningBehaviorPinned})
	w.RegisterWorkflowWithOptions(run, workflow.RegisterOptions{Name: "AutoUpgrade", VersioningBehavior: workflow.VersioningBehaviorAutoUpgrade})
	w.RegisterActivityWithOptions(func(context.Context) (string, error) { return build, nil }, activity.RegisterOptions{Name: "Build"})
	s.check(w.Start())
	return w
}

func (s story) builds(run client.WorkflowRun) string {
	update, err := s.client.UpdateWorkflow(s, client.UpdateWorkflowOptions{
		WorkflowID: run.GetID(), UpdateName: "builds", WaitForStage: client.WorkflowUpdateStageCompleted,
	})
	s.check(err)
	var builds string
	s.check(update.Get(s, &builds))
	return builds
}

func (s story) end(runs ...client.WorkflowRun) {
	for _, run := range runs {
		s.check(s.client.SignalWorkflow(s, run.GetID(), "", "end", nil))
		s.check(run.Get(s, nil))
	}
}

// rollout moves a deployment from build 1 to build 2.
func rollout(s story) {
	const onOld, onNew = "workflow 1, activity 1", "workflow 2, activity 2"
	deployment := s.client.WorkerDeploymentClient().GetHandle(s.name)
	// A version that is not there yet has no queues.
	describe := func(build string) client.WorkerDeploymentVersionInfo {
		described, _ := deployment.DescribeVersion(s, client.WorkerDeploymentDescribeVersionOptions{BuildID: build})
		return described.Info
	}
	for _, build := range []string{"1", "2"} {
		defer startVersion(s, build).Stop()
		s.await(2, func() any { return len(describe(build).TaskQueuesInfos) })
	}
	_, err := deployment.SetCurrentVersion(s, client.WorkerDeploymentSetCurrentVersionOptions{BuildID: "1"})
	s.check(err)
	pinned, moved := s.start(s.name+"-pinned", s.name, "Pinned"), s.start(s.name+"-moved", s.name, "Pinned")
	early, late := s.start(earlyID, s.name, "AutoUpgrade"), s.start(lateID, s.name, "AutoUpgrade")
	all := func() []string { return []string{s.builds(pinned), s.builds(moved), s.builds(early), s.builds(late)} }
	s.equal(all(), []string{onOld, onOld, onOld, onOld})

	_, err = deployment.SetRampingVersion(s, client.WorkerDeploymentSetRampingVersionOptions{BuildID: "2", Percentage: 50})
	s.check(err)
	s.equal(all(), []string{onOld, onOld, onNew, onOld})

	_, err = deployment.SetCurrentVersion(s, client.WorkerDeploymentSetCurrentVersionOptions{BuildID: "2"})
	s.check(err)
	override := &client.PinnedVersioningOverride{Version: describe("2").Version}
	_, err = s.client.UpdateWorkflowExecutionOptions(s, client.UpdateWorkflowExecutionOptionsRequest{
		WorkflowId: moved.GetID(),
		WorkflowExecutionOptionsChanges: client.WorkflowExecutionOptionsChanges{
			VersioningOverride: &client.VersioningOverrideChange{Value: override},
		},
	})
	s.check(err)
	s.equal(all(), []string{onOld, onNew, onNew, onNew})

	// Only the pinned workflow holds up the drainage.
	drainage := func() string {
		switch info := describe("1").DrainageInfo; {
		case info == nil:
			return "none"
		case info.DrainageStatus == client.WorkerDeploymentVersionDrainageStatusDrained:
			return "drained"
		case info.LastCheckedTime.Sub(info.LastChangedTime) > time.Millisecond:
			return "draining after a check"
		}
		return "draining"
	}
	s.await("draining after a check", func() any { return drainage() })
	s.end(pinned)
	s.await("drained", func() any { return drainage() })
	s.end(moved, early, late)
	for _, event := range s.events(pinned.GetID(), enums.EVENT_TYPE_WORKFLOW_TASK_COMPLETED) {
		s.equal(event.GetWorkflowTaskCompletedEventAttributes().DeploymentVersion.GetBuildId(), "1")
	}
}
