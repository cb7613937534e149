package stall

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/rpc"

	"github.com/meros-project/meros/internal/testutil/harness"
	"github.com/meros-project/meros/internal/testutil/proc"
)

// A node is the driver's side of one node. It is started, stopped and killed by one goroutine, while
// no other calls it.
type node struct {
	index int
	spec  nodeSpec
	cfg   *Config
	slave string // its ID, once the node has been ready

	process *harness.Piped // nil while the node is down
	client  *rpc.Client
}

func (n *node) logFile() string { return n.spec.Dir + ".log" }

func (n *node) start() (err error) {
	cmd := proc.Self(nodeVariable, n.spec)
	if n.cfg.Log != nil {
		cmd.Stderr = n.cfg.Log
	}
	n.process, err = harness.StartPiped(cmp.Or(n.cfg.Hosts[n.index], harness.Local), cmd, n.logFile())
	if err != nil {
		return fmt.Errorf("start %s: %w", n.spec.Name, err)
	}
	n.client = rpc.NewClient(n.process)
	return nil
}

// ask calls a method of the node's service, and waits for at most bound.
func ask[T any](ctx context.Context, n *node, method string, in any) (T, error) {
	ctx, cancel := context.WithTimeout(ctx, bound)
	defer cancel()
	var out, none T
	select {
	case call := <-n.client.Go("node."+method, in, &out, nil).Done:
		if call.Error != nil {
			return none, fmt.Errorf("%s: %s: %w", n.spec.Name, method, call.Error)
		}
		return out, nil
	case <-ctx.Done():
		return none, fmt.Errorf("%s: %s: no answer: %w", n.spec.Name, method, ctx.Err())
	}
}

func (n *node) awaitReady(ctx context.Context) (err error) {
	n.slave, err = ask[string](ctx, n, "Ready", true)
	return err
}

// get decodes an answer of the node's HTTP API.
func (n *node) get(ctx context.Context, path string, into any) error {
	body, err := ask[[]byte](ctx, n, "HTTP", [3]string{http.MethodGet, path})
	if err != nil {
		return err
	}
	return json.Unmarshal(body, into)
}

// stop stops the node cleanly and waits for its end. With leave, it kills its tasks.
func (n *node) stop(ctx context.Context, leave bool) error {
	defer n.kill()
	_, _ = ask[bool](ctx, n, "Stop", leave) // it may exit before it answers
	if err := n.process.AwaitExit(bound); err != nil {
		return fmt.Errorf("%s %w", n.spec.Name, err)
	}
	return nil
}

// kill sends SIGKILL and waits for the node's end. Its tasks keep running.
func (n *node) kill() {
	n.process.Kill()
	_ = n.client.Close()
	n.process = nil
}
