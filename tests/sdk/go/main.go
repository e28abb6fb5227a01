// Everything the Go SDK has, at once, until SIGTERM: workflows that each play rounds with children,
// updates, signals, queries, timers, activities and cancellation, and continue as new after each.
// Clients send them numbered signals and updates, and note what was acknowledged. After SIGTERM
// each workflow must end within a minute, and everything must have happened exactly once.
//
// Environment: ADDRESS, TASK_QUEUE. Prints READY, then DONE with counts or WRONG with reasons.
//
// With the argument `connect` or `dev-server`, the program runs one workflow instead; see connect.go
// and dev_server.go. For `teams` and `workers`, see teams.go; for `beyond`, see beyond.go.
package main

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"sync"
	"syscall"
	"time"

	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/log"
	"go.temporal.io/sdk/worker"
)

const (
	// Workflows of everything at once.
	players = 4
	// From SIGTERM to the end of all workflows.
	endLimit = time.Minute
	ledgerID = "ledger"
)

// program is what the players share.
type program struct {
	client client.Client
	queue  string
	lock   sync.Mutex
	wrong  []string
	counts map[string]int
}

func (p *program) count(what string, number int) {
	p.lock.Lock()
	defer p.lock.Unlock()
	p.counts[what] += number
}

func (p *program) complain(format string, args ...any) {
	p.lock.Lock()
	defer p.lock.Unlock()
	line := fmt.Sprintf(format, args...)
	p.wrong = append(p.wrong, line)
	fmt.Println("WRONG", line)
}

func main() {
	logger := slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelWarn}))
	programs := map[string]func(log.Logger) (string, error){"connect": connect, "dev-server": devServer, "nexus-peer": nexusPeer, "moving": moving}
	if len(os.Args) > 1 && programs[os.Args[1]] != nil {
		report(programs[os.Args[1]](log.NewStructuredLogger(logger)))
		return
	}
	connection, err := client.Dial(client.Options{
		HostPort: os.Getenv("ADDRESS"),
		Logger:   log.NewStructuredLogger(logger),
	})
	if err != nil {
		fmt.Println("WRONG dial:", err)
		os.Exit(1)
	}
	if len(os.Args) > 1 && os.Args[1] == "beyond" {
		beyond(connection)
		return
	}
	if len(os.Args) > 1 {
		teams(connection, os.Args[1] == "workers")
		return
	}
	p := &program{client: connection, queue: os.Getenv("TASK_QUEUE"), counts: map[string]int{}}
	w := worker.New(connection, p.queue, worker.Options{
		MaxHeartbeatThrottleInterval: 200 * time.Millisecond,
	})
	for _, workflow := range []any{Everything, Helper, Waiter, Ledger} {
		w.RegisterWorkflow(workflow)
	}
	for _, activity := range []any{Square, Next, Beat} {
		w.RegisterActivity(activity)
	}
	if err := w.Start(); err != nil {
		fmt.Println("WRONG worker:", err)
		os.Exit(1)
	}
	p.play()
	if len(p.wrong) > 0 {
		os.Exit(1)
	}
	fmt.Println("DONE", p.counts)
}

func (p *program) play() {
	playing, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	if _, err := p.client.ExecuteWorkflow(playing, p.options(ledgerID), Ledger, map[string]int{}); err != nil {
		p.complain("start of the ledger: %v", err)
		return
	}
	p.describe(playing)
	fmt.Println("READY")
	var ended sync.WaitGroup
	results := make([]State, players)
	for number := range players {
		player := &player{program: p, name: fmt.Sprintf("player-%d", number)}
		ended.Go(func() { results[number] = player.play(playing) })
	}
	ended.Wait()
	p.checkLedger(results)
	for _, kind := range p.missingKinds() {
		p.complain("no %s was acknowledged", kind)
	}
}

// missingKinds returns the kinds of calls of which none was acknowledged yet.
func (p *program) missingKinds() (missing []string) {
	p.lock.Lock()
	defer p.lock.Unlock()
	for _, kind := range []string{"signal", "update", "rejected update", "cancelled workflow", "query"} {
		if p.counts[kind] == 0 {
			missing = append(missing, kind)
		}
	}
	return missing
}

// describe reads a workflow without search attributes and memo. The SDK and its users read fields of
// both without a check, so a missing message ends this program. No worker polls the workflow's queue:
// the first task would add a search attribute.
func (p *program) describe(ctx context.Context) {
	options := p.options("described")
	options.TaskQueue = "no worker"
	if _, err := p.client.ExecuteWorkflow(ctx, options, Waiter); err != nil {
		p.complain("start of a workflow to describe: %v", err)
		return
	}
	description, err := p.client.DescribeWorkflow(ctx, options.ID, "")
	if err != nil {
		p.complain("description: %v", err)
		return
	}
	if attributes, memo := description.TypedSearchAttributes.Size(), description.Memo.Fields; attributes+len(memo) > 0 {
		p.complain("a plain workflow has %d search attributes and the memo %v", attributes, memo)
	}
}

func (p *program) options(id string) client.StartWorkflowOptions {
	return client.StartWorkflowOptions{ID: id, TaskQueue: p.queue}
}
