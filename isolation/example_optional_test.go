package isolation_test

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// ledger is an isolator that tracks each container's memory. It enforces nothing, and says so.
type ledger struct {
	mem isolation.Held[resource.Scalar]
}

func (*ledger) Name() string                              { return "ledger" }
func (*ledger) Attach(context.Context, string, int) error { return nil }
func (*ledger) Lacks() []string                           { return []string{"no limit on memory"} }

func (l *ledger) Prepare(_ context.Context, spec *isolation.Spec, _ *isolation.Plan) error {
	l.mem.Put(spec.Container, new(spec.Resources.Scalar("mem")))
	return nil
}

// Recover rebuilds what a restart of the slave has erased.
func (l *ledger) Recover(_ context.Context, running []isolation.Recovered) error {
	for _, r := range running {
		l.mem.Put(r.Spec.Container, new(r.Spec.Resources.Scalar("mem")))
	}
	return nil
}

// Update must tolerate an unknown container, as With does.
func (l *ledger) Update(_ context.Context, container string, r resource.Resources, _ []offer.Limit) error {
	l.mem.With(container, func(mem *resource.Scalar) { *mem = r.Scalar("mem") })
	return nil
}

func (l *ledger) Cleanup(_ context.Context, container string) error {
	l.mem.Drop(container)
	return nil
}

// A chain skips an optional method whose signature is wrong, so let the compiler check them.
var (
	_ isolation.Recoverer = (*ledger)(nil)
	_ isolation.Updater   = (*ledger)(nil)
	_ isolation.Lacker    = (*ledger)(nil)
)

// An isolator with optional interfaces outlasts a restart of the slave, and follows a resize.
func ExampleRecoverer() {
	ctx, l := context.Background(), &ledger{}
	chain := isolation.Chain{l}
	spec := &isolation.Spec{Container: "c-1", Resources: resource.Must("mem:64")}
	fmt.Println(chain.Recover(ctx, []isolation.Recovered{{Spec: spec}}))
	fmt.Println(chain.Update(ctx, "c-1", resource.Must("mem:128"), nil))
	l.mem.With("c-1", func(mem *resource.Scalar) { fmt.Println(*mem, "MiB") })
	fmt.Println(chain.Lacks())
	// Output:
	// <nil>
	// <nil>
	// 128 MiB
	// [ledger: no limit on memory]
}

// A runner that can run commands in its containers is an Execer. Its errors tell a caller whether
// the command may have run.
func ExampleExecer() {
	var runner isolation.Runner // yours
	execer, ok := runner.(isolation.Execer)
	if !ok {
		return
	}
	spec := isolation.ExecSpec{Command: offer.Command{Value: "/bin/date"}, Stdout: os.Stdout}
	session, err := execer.Exec(context.Background(), "c-1", spec)
	switch {
	case errors.Is(err, isolation.ErrNotRunning):
		fmt.Println("the container has not started, or has ended")
	case errors.Is(err, isolation.ErrTooMany):
		fmt.Println("try again when another session has ended")
	case err != nil:
		fmt.Println(err)
	default:
		if _, err := session.Wait(); errors.Is(err, isolation.ErrSessionLost) {
			fmt.Println("the outcome is unknown")
		}
	}
}
