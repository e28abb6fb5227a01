package main

import (
	"context"
	"crypto/rand"
	"fmt"
	"os"
	"time"

	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/contrib/envconfig"
	"go.temporal.io/sdk/log"
	"go.temporal.io/sdk/worker"
	"go.temporal.io/sdk/workflow"
)

// Greet is the activity of Hello.
func Greet(name string) (string, error) {
	return "Hello, " + name + "!", nil
}

// Hello runs one activity.
func Hello(ctx workflow.Context, name string) (string, error) {
	ctx = workflow.WithStartToCloseTimeout(ctx, time.Minute)
	var greeting string
	err := workflow.ExecuteActivity(ctx, Greet, name).Get(ctx, &greeting)
	return greeting, err
}

// report prints `RESULT text`, or `FAILED` with the SDK's error.
func report(greeting string, err error) {
	if err != nil {
		fmt.Println("FAILED", err)
		os.Exit(1)
	}
	fmt.Println("RESULT", greeting)
}

// connect connects as the TEMPORAL_* variables say, and runs one workflow.
func connect(logger log.Logger) (string, error) {
	options, err := envconfig.LoadDefaultClientOptions()
	if err != nil {
		return "", err
	}
	options.Logger = logger
	connection, err := client.Dial(options)
	if err != nil {
		return "", err
	}
	return runHello(connection)
}

func runHello(connection client.Client) (string, error) {
	ctx, queue := context.Background(), rand.Text()
	run, err := connection.ExecuteWorkflow(ctx, client.StartWorkflowOptions{TaskQueue: queue}, Hello, "Ada")
	if err != nil {
		return "", err
	}
	w := worker.New(connection, queue, worker.Options{})
	w.RegisterWorkflow(Hello)
	w.RegisterActivity(Greet)
	if err := w.Start(); err != nil {
		return "", err
	}
	var greeting string
	err = run.Get(ctx, &greeting)
	return greeting, err
}
