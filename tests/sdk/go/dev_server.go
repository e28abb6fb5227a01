package main

import (
	"context"
	"errors"
	"fmt"
	"os"

	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/log"
	"go.temporal.io/sdk/testsuite"
)

// devServer starts STEADFAST_BIN as the SDK's development server, runs one workflow, and stops the
// server. The SDK reports an error unless the server ends with exit code 0.
func devServer(logger log.Logger) (string, error) {
	server, err := testsuite.StartDevServer(context.Background(), testsuite.DevServerOptions{
		ExistingPath:  os.Getenv("STEADFAST_BIN"),
		ClientOptions: &client.Options{Namespace: "shop", Logger: logger},
	})
	if err != nil {
		return "", fmt.Errorf("start of the server: %w", err)
	}
	greeting, err := runHello(server.Client())
	return greeting, errors.Join(err, server.Stop())
}
