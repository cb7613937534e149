// Package demo runs a kind on a small cluster in one process, for the examples of controllers.
package demo

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"sync"
	"syscall"
	"time"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/framework/controller"
	"github.com/meros-project/meros/slave"
)

// A Cluster is a master with a controller, and its machines.
type Cluster[Spec, Status any] struct {
	*controller.Controller[Spec, Status]
	Node     *meros.Node
	Machines []*Machine

	out io.Writer
	dir string
}

// A Script is what an example shows.
type Script[Spec, Status any] func(context.Context, *Cluster[Spec, Status]) error

// Main is the main function of an example.
func Main[S, T any](kind controller.Kind[S, T], script Script[S, T]) {
	slave.Supervise(nil)
	keep := flag.Bool("keep", false, "keep the cluster until an interrupt, to try the command and the console")
	flag.Parse()
	life, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	err := Run(life, os.Stdout, kind, func(ctx context.Context, c *Cluster[S, T]) error {
		err := script(ctx, c)
		if err == nil && *keep {
			c.Say("running until an interrupt")
			<-life.Done()
		}
		return err
	})
	if err != nil {
		fmt.Fprintf(os.Stderr, "%s: %v\n", kind.Name, err)
		os.Exit(1)
	}
}

// Run starts three machines in rack a, gives the script five minutes, and removes everything.
func Run[S, T any](ctx context.Context, out io.Writer, kind controller.Kind[S, T], script Script[S, T]) (err error) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Minute)
	defer cancel()
	c := &Cluster[S, T]{out: out}
	if c.Controller, err = controller.New(kind, controller.Config{}); err != nil {
		return err
	}
	if c.Node, err = meros.New(meros.Config{NoSlave: true}); err != nil {
		return err
	}
	if err := c.Node.Register(kind.Name, c.Serve); err != nil {
		return err
	}
	if c.dir, err = meros.TempDir("meros-demo-"); err != nil {
		return err
	}
	defer os.RemoveAll(c.dir)
	stopMaster, err := start(ctx, c.Node)
	if err != nil {
		return err
	}
	defer func() {
		for _, m := range c.Machines {
			m.node.Leave()
			err = errors.Join(err, m.stop())
		}
		err = errors.Join(err, stopMaster())
	}()
	c.Say("console: http://%s/ui/", c.Node.Addr())
	for range 3 {
		if err := c.AddMachine(ctx, "a"); err != nil {
			return err
		}
	}
	return script(ctx, c)
}

// start waits until a node is ready. It outlives ctx, so that slaves can stop before their master.
func start(ctx context.Context, node *meros.Node) (stop func() error, err error) {
	life, cancel := context.WithCancel(context.WithoutCancel(ctx))
	result := make(chan error, 1)
	go func() {
		defer cancel()
		result <- node.Run(life)
	}()
	stop = sync.OnceValue(func() error {
		cancel()
		return <-result
	})
	select {
	case <-node.Ready():
		return stop, nil
	case <-life.Done():
	case <-ctx.Done():
	}
	return stop, errors.Join(ctx.Err(), stop())
}

// Say prints a line.
func (c *Cluster[S, T]) Say(format string, args ...any) { fmt.Fprintf(c.out, format+"\n", args...) }

// Set applies a spec, and then waits as Await does.
func (c *Cluster[S, T]) Set(ctx context.Context, name string, spec S, done func(T) bool) error {
	c.Say("apply %s: %+v", name, spec)
	if _, err := c.Apply(ctx, name, spec); err != nil {
		return err
	}
	return c.Await(ctx, name, done)
}

// Await prints each status of an object until done accepts one for the present spec.
func (c *Cluster[S, T]) Await(ctx context.Context, name string, done func(T) bool) error {
	last := ""
	for o, err := range c.Watch(ctx, name) {
		switch {
		case err != nil:
			return err
		case o.Error != "":
			return errors.New(o.Error)
		case o.Observed < o.Generation:
			continue
		}
		if status := fmt.Sprintf("%+v", o.Status); status != last {
			c.Say("  %s", status)
			last = status
		}
		if done(o.Status) {
			break
		}
	}
	return nil
}

// Retry calls f until it succeeds or ctx ends.
func Retry(ctx context.Context, f func() error) error {
	for err := f(); err != nil; err = f() {
		select {
		case <-ctx.Done():
			return errors.Join(err, ctx.Err())
		case <-time.After(100 * time.Millisecond):
		}
	}
	return nil
}
