//go:build unix

package supervisor

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/meros-project/meros/internal/base/proctree"
	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/offer"
)

var (
	errClosed = errors.New("the runner is closed")
	errKilled = errors.New("killed before it was started")
)

// maxAssignments is how many supervisors may die with a container's assignment before the start
// fails.
const maxAssignments = 3

// claimTimeout is how long a supervisor may take to claim an attempt before it counts as stuck.
const claimTimeout = 20 * time.Second

// start starts the container and follows it to its end. With recovered, an earlier run of the slave
// may have started it, and it is then taken over.
func (c *container) start(spec *isolation.Spec, recovered bool) {
	c.spec = spec
	ran, attempt := false, 1
	err := os.MkdirAll(c.dir, 0o700)
	if err == nil && recovered {
		ran, attempt, err = fenceAttempts(c.dir)
	}
	switch {
	case err != nil:
		c.emitStartFailed(offer.ReasonContainerLaunchFailed, err)
		return
	case ran:
		c.takeOver(false)
		return
	}
	err = c.checkLease(recovered)
	if spec.Function != "" && !Registered(spec.Function) {
		err = offer.Refuse(offer.ReasonFunctionUnknown, fmt.Sprintf("function %q: the slave's program registers no function of that name", spec.Function))
	}
	var plan *isolation.Plan
	if err == nil {
		plan, err = c.prepare()
	}
	if err == nil {
		err = c.launch(attempt, plan)
	}
	switch {
	case c.r.ctx.Err() != nil: // the slave's next run goes on from here
	case err == nil:
		c.finish(false)
	case c.killUntilEmpty(c.r.ctx):
		c.cleanup()
		c.emitStartFailed(offer.ReasonContainerLaunchFailed, err)
	}
}

// prepare has the isolators prepare the container, and writes its launch record. It holds one of
// the Runner's slots, except while it waits for secrets or downloads.
func (c *container) prepare() (*isolation.Plan, error) {
	ctx, cancel := context.WithCancel(c.r.ctx)
	defer cancel()
	c.mu.Lock()
	c.cancelPrepare = cancel
	if c.kill != killNone {
		cancel()
	}
	c.mu.Unlock()
	spec, err := c.spec, error(nil)
	if spec.ResolveSecrets != nil {
		spec, err = spec.ResolveSecrets(ctx)
	}
	if c.r.ctx.Err() != nil || !c.takeSlot() {
		return nil, errClosed
	}
	plan := &isolation.Plan{Directory: c.spec.Sandbox, Cgroups: &isolation.Cgroups{}, StopSignal: c.spec.StopSignal}
	if err = cmp.Or(err, ctx.Err()); err == nil {
		err = c.r.cfg.Isolation.Prepare(ctx, spec, plan)
	}
	if err == nil && c.r.cfg.Isolation.Provides(spec) {
		<-c.r.slots
		err = c.provide(ctx, spec, plan)
		if !c.takeSlot() {
			return nil, errClosed
		}
	}
	defer func() { <-c.r.slots }()
	c.mu.Lock()
	c.cancelPrepare = nil
	killed := c.kill != killNone
	c.mu.Unlock()
	if killed {
		return nil, errKilled
	}
	if err = cmp.Or(err, c.checkLease(false)); err != nil {
		return nil, err
	}
	c.markPrepared()
	plan.Setenv(markName, c.dir)
	o := launchRecord{Spec: c.spec, Boot: proctree.BootID(), LeaseUntil: c.leaseDeadline()}
	o.OutputBytes, o.OutputFiles = c.r.cfg.outputLimits(c.spec)
	return plan, writeLaunchRecord(c.dir, o.withoutSecrets())
}

// provide fetches the container's files, and enforces its disk limit meanwhile.
func (c *container) provide(ctx context.Context, spec *isolation.Spec, plan *isolation.Plan) error {
	var wg sync.WaitGroup
	defer wg.Wait()
	watched, cancel := context.WithCancel(ctx)
	defer cancel()
	if c.r.cfg.Isolation.Watches() {
		wg.Go(func() { c.watchLimits(watched) })
	}
	return c.r.cfg.Isolation.Provide(ctx, spec, plan)
}

func (c *container) takeSlot() bool {
	select {
	case c.r.slots <- struct{}{}:
		return true
	case <-c.r.ctx.Done():
		return false
	}
}

// launch gives the container to a supervisor, and monitors it until that closes the connection. If
// the supervisor dies or is stuck before its claim, another one gets the next attempt. After an
// error no process was started.
func (c *container) launch(attempt int, plan *isolation.Plan) (err error) {
	for range maxAssignments {
		c.supervisor, err = c.r.pool.acquire(plan.Namespaces != nil && os.Geteuid() != 0)
		if err != nil {
			return fmt.Errorf("start the supervisor: %w", err)
		}
		conn, err := c.assign(attempt, plan)
		if err != nil {
			c.r.pool.release(c.supervisor)
			return err
		}
		stuck := time.AfterFunc(c.r.claimTimeout, func() {
			if ran, _, err := fenceAttempts(c.dir); !ran && err == nil {
				_ = conn.Close()
			}
		})
		answered := c.monitor(conn)
		stuck.Stop()
		if c.r.ctx.Err() != nil {
			c.keepsPlace = true
			return nil // the container keeps its place, and so its supervisor outlives the pool
		}
		c.r.pool.release(c.supervisor)
		if answered {
			return nil
		}
		ran, next, err := fenceAttempts(c.dir)
		if ran || err != nil {
			return err
		}
		attempt = next
		c.r.pool.discard(c.supervisor)
	}
	return fmt.Errorf("%d supervisors ended before they started it%s", maxAssignments, c.supervisorLog())
}

// assign sends the container to its supervisor, and returns the connection for it. If the
// supervisor has died, that connection is at its end.
//
// The slave opens the container's socket itself. A restarted slave can thus connect as soon as the
// attempt is claimed, and is refused only when the supervisor is done with it or dead.
func (c *container) assign(attempt int, plan *isolation.Plan) (net.Conn, error) {
	spec := c.spec
	a := assignment{Dir: c.dir, Attempt: attempt, Plan: plan, Function: spec.Function, Sandbox: spec.Sandbox, Tied: spec.Tied,
		Streams: spec.Streams, Leased: spec.Lease > 0, LeaseUntil: c.leaseDeadline(), GateTimeout: c.r.gateTimeout}
	a.LastPID = c.r.pids.next()
	a.OutputCPUs = c.r.cfg.outputCPUs(spec)
	a.OutputBytes, a.OutputFiles = c.r.cfg.outputLimits(spec)
	if spec.Function != "" {
		a.Data = spec.Data
	}
	line, err := json.Marshal(a)
	if err != nil {
		return nil, err
	}
	listener, err := listen(filepath.Join(c.dir, socketFile))
	if err != nil {
		return nil, err
	}
	conn, far, err := socketPair()
	if err != nil {
		return nil, errors.Join(err, listener.Close())
	}
	// A stopped supervisor must not block Close.
	defer context.AfterFunc(c.r.ctx, func() { _ = conn.Close() })()
	if c.supervisor.handover.send(c.supervisor.control, far, listener) == nil {
		_ = conn.SetWriteDeadline(time.Now().Add(c.r.claimTimeout))
		if _, err := conn.Write(append(line, '\n')); err != nil {
			_ = conn.Close()
		}
		_ = conn.SetWriteDeadline(time.Time{})
	}
	return conn, nil
}

// listen replaces the socket at path, and returns its listener.
func listen(path string) (*os.File, error) {
	_ = os.Remove(path)
	listener, err := net.ListenUnix("unix", &net.UnixAddr{Name: path, Net: "unix"})
	if err != nil {
		return nil, err
	}
	defer listener.Close()
	listener.SetUnlinkOnClose(false)
	return listener.File()
}
