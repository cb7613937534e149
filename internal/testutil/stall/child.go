package stall

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http/httptest"
	"net/rpc"
	"os"
	"strings"
	"sync/atomic"
	"time"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/marathon"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/framework/task"
	"github.com/meros-project/meros/offer/resource"
)

// The environment variables that make a copy of the program a node, or a busy loop.
const (
	nodeVariable = "MEROS_STALL_NODE"
	busyVariable = "MEROS_STALL_BUSY"
)

// A nodeSpec is the value of nodeVariable.
type nodeSpec struct {
	Name, Dir, Address, CgroupRoot string
	Masters                        []string
	Marathon                       bool
}

// A job is the input of a call.
type job struct {
	Gate   string        // a file to wait for
	Work   time.Duration // how long a successful attempt takes
	FailOn string        // the ID of a slave on which every attempt fails at once
}

// work returns the ID of its attempt, which tells two results of one call apart.
var work = task.Func("stall-work", func(ctx context.Context, in job) (string, error) {
	if in.FailOn != "" && in.FailOn == os.Getenv("MESOS_SLAVE_ID") {
		return "", errors.New("this machine is broken")
	}
	for in.Gate != "" && ctx.Err() == nil {
		if _, err := os.Stat(in.Gate); err == nil {
			break
		}
		time.Sleep(20 * time.Millisecond)
	}
	time.Sleep(in.Work)
	return string(task.Attempt(ctx)), ctx.Err()
})

// Funcs returns the functions that the nodes' slaves run.
func Funcs() []task.AnyFunction { return []task.AnyFunction{work} }

// Child does not return in a process that Run has started. Such a process ends with its standard
// input, and so with its parent.
func Child() {
	if os.Getenv(busyVariable) != "" {
		var done atomic.Bool
		go func() {
			_, _ = io.Copy(io.Discard, os.Stdin)
			done.Store(true)
		}()
		for !done.Load() {
		}
		os.Exit(0)
	}
	if spec := os.Getenv(nodeVariable); spec != "" {
		if err := runNode(spec); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		os.Exit(0)
	}
}

func runNode(encoded string) error {
	var spec nodeSpec
	if err := json.Unmarshal([]byte(encoded), &spec); err != nil {
		return err
	}
	log := slog.New(slog.NewTextHandler(os.Stderr, nil)).With("node", spec.Name)
	cfg := meros.Config{Dir: spec.Dir, Listen: spec.Address, Masters: spec.Masters, Insecure: true, Logger: log}
	cfg.Slave.Hostname, cfg.Slave.Resources, cfg.Slave.Cgroup.Root = spec.Name, resource.Must(slaveResources), spec.CgroupRoot
	node, err := meros.New(cfg)
	if err != nil {
		return err
	}
	jobs, err := launcher.New(launcher.Config{Store: store.InCluster(), Logger: log})
	if err == nil {
		err = node.Register(launcherName, jobs.Serve)
	}
	if err == nil && spec.Marathon {
		err = node.Register("marathon", marathon.Service(marathon.Config{}))
	}
	if err != nil {
		return err
	}
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	server := rpc.NewServer()
	if err := server.RegisterName("node", &service{ctx: ctx, stop: stop, node: node, jobs: jobs}); err != nil {
		return err
	}
	go server.ServeConn(pipes{orphanReader{os.Stdin, func() { node.Leave(); stop() }}, os.Stdout})
	return node.Run(ctx)
}

// pipes are the two ends of the connection between the driver and a node. It passes no network, so
// no fault affects it.
type pipes struct {
	io.Reader
	io.WriteCloser
}

// An orphanReader calls ended when its input ends.
type orphanReader struct {
	in    io.Reader
	ended func()
}

func (r orphanReader) Read(p []byte) (int, error) {
	n, err := r.in.Read(p)
	if err != nil {
		r.ended()
	}
	return n, err
}

// A service is what the driver calls in a node.
type service struct {
	ctx  context.Context
	stop func()
	node *meros.Node
	jobs *launcher.Launcher
}

// Ready waits for Node.Ready, and returns the slave's ID.
func (s *service) Ready(_ bool, slave *string) error {
	<-s.node.Ready()
	*slave = string(s.node.Slave().ID())
	return nil
}

// Stop begins a clean stop, which with leave also kills the tasks.
func (s *service) Stop(leave bool, _ *bool) error {
	if leave {
		s.node.Leave()
	}
	s.stop()
	return nil
}

// A Call describes a function call. It is exported for package rpc.
type Call struct {
	ID        string
	Input     job
	Warm      bool
	Resources string // empty means the default
	Failures  int    // that are retried
}

// An Outcome is the result of a Call. It is exported for package rpc.
type Outcome struct {
	Attempt string // that has produced the result
	Failure string // why the call has ended without one
}

// Call makes a call and waits for its outcome.
func (s *service) Call(c Call, out *Outcome) error {
	options := task.Options{Warm: c.Warm}
	if c.Resources != "" {
		options.Resources = resource.Must(c.Resources)
	}
	if c.Failures > 0 {
		options.Retry = &launcher.Retry{Failures: c.Failures}
	}
	return out.set(work.With(options).Call(context.Background(), s.jobs, c.ID, c.Input))
}

// Wait returns the stored outcome of a call.
func (s *service) Wait(id string, out *Outcome) error { return out.set(work.Wait(s.ctx, s.jobs, id)) }

func (o *Outcome) set(attempt string, err error) error {
	o.Attempt = attempt
	if failed := (*task.Error)(nil); errors.As(err, &failed) {
		o.Failure = failed.Error()
		return nil
	}
	return err
}

// Reign returns the leader epoch if this node's master leads, and otherwise zero.
func (s *service) Reign(_ bool, reign *uint64) error {
	if r, ok := s.node.Master().Leading(); ok {
		*reign = r
	}
	return nil
}

// Transfer hands the masters' leadership to the node at address.
func (s *service) Transfer(address string, _ *bool) error {
	members, err := s.node.Master().Members(s.ctx)
	for _, m := range members {
		if m.Address == address {
			return s.node.Master().Transfer(s.ctx, m.ID)
		}
	}
	return errors.Join(err, fmt.Errorf("%s is no member", address))
}

// HTTP passes a method, a path and a body to the node's handler.
func (s *service) HTTP(request [3]string, body *[]byte) error {
	ctx, cancel := context.WithTimeout(s.ctx, 5*time.Second)
	defer cancel()
	r := httptest.NewRequestWithContext(ctx, request[0], "http://"+s.node.Addr()+request[1], strings.NewReader(request[2]))
	r.Header.Set("Content-Type", "application/json")
	w := httptest.NewRecorder()
	s.node.Handler().ServeHTTP(w, r)
	if *body = w.Body.Bytes(); w.Code >= 300 {
		return fmt.Errorf("%s %s: status %d: %.200s", request[0], request[1], w.Code, *body)
	}
	return nil
}
