package stall

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/rpc"
	"os"
	"os/exec"
	"time"
)

// A node is the driver's side of one node. It is started, stopped and killed by one goroutine, while
// no other calls it.
type node struct {
	index int
	spec  nodeSpec
	cfg   *Config
	slave string // its ID, once the node has been ready

	cmd    *exec.Cmd // nil while the node is down
	client *rpc.Client
	ended  chan struct{}
}

func (n *node) logFile() string { return n.spec.Dir + ".log" }

// self returns a command that starts this program again, with a variable that Child looks for.
func self(variable, value string) (*exec.Cmd, error) {
	program, err := os.Executable()
	if err != nil {
		return nil, err
	}
	cmd := exec.Command(program)
	cmd.Env = append(os.Environ(), variable+"="+value)
	return cmd, nil
}

func (n *node) start() error {
	spec, err := json.Marshal(n.spec)
	if err != nil {
		return err
	}
	cmd, err := self(nodeVariable, string(spec))
	if err != nil {
		return err
	}
	log, err := os.OpenFile(n.logFile(), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	if cmd.Stderr = log; n.cfg.Log != nil {
		cmd.Stderr, cmd.WaitDelay = io.MultiWriter(log, n.cfg.Log), time.Second
	}
	var p pipes
	if p.WriteCloser, err = cmd.StdinPipe(); err == nil {
		p.Reader, err = cmd.StdoutPipe()
	}
	if err == nil {
		err = n.cfg.Start(n.index, cmd)
	}
	if err != nil {
		_ = log.Close()
		return fmt.Errorf("start %s: %w", n.spec.Name, err)
	}
	ended := make(chan struct{})
	n.cmd, n.client, n.ended = cmd, rpc.NewClient(p), ended
	go func() {
		_ = cmd.Wait()
		_ = log.Close()
		close(ended)
	}()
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
	select {
	case <-n.ended:
	case <-time.After(bound):
		return fmt.Errorf("%s has not stopped within %v", n.spec.Name, bound)
	}
	if state := n.cmd.ProcessState; !state.Success() {
		return fmt.Errorf("%s has ended with %v", n.spec.Name, state)
	}
	return nil
}

// kill sends SIGKILL and waits for the node's end. Its tasks keep running.
func (n *node) kill() {
	_ = n.cmd.Process.Kill()
	<-n.ended
	_ = n.client.Close()
	n.cmd = nil
}
