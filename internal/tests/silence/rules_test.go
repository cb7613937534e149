//go:build integration && linux

package silence

import (
	"context"
	"crypto/rand"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/base/retry"
	"github.com/meros-project/meros/internal/testutil/synccluster"
	"github.com/meros-project/meros/master/client"
)

// The rules' times, and what a check may add to them.
const (
	namedWithin   = time.Minute
	resumesWithin = 20 * time.Second
	undelayed     = 15 * time.Second // for a start or a stop, on a busy machine too
	slack         = 5 * time.Second
)

// A moment is when a dependency falls silent.
type moment string

const (
	beforeStart moment = "BeforeStart"
	whileIdle   moment = "WhileIdle"
	midExchange moment = "MidExchange"
	// forgotten is a silence of the open connections alone, as when a firewall restarts.
	forgotten moment = "Forgotten"
)

var moments = []moment{beforeStart, whileIdle, midExchange}

// A peer is a dependency that a test can silence.
type peer interface {
	silence()
	silenceAtNextUse()
	isSilent() bool
	// comeBack lets new calls pass. Those that have met the silence never get an answer.
	comeBack()
}

// A user is what depends on a peer, such as a node.
type user struct {
	work   func(context.Context) error // it needs the peer each time; calls may overlap
	stop   func()
	leader *client.Client // lists the problems
	// cached is how long the work gets by with the peer's last answer.
	cached time.Duration
}

// play asserts the four rules of silence for one dependency at one moment.
func play(t *testing.T, d dependency, at moment, p peer, start func() user) {
	u := start()
	defer func() { u.stop() }()
	defer p.comeBack()
	requireWork(t, u, time.Minute, "before the silence")

	switch at {
	case beforeStart:
		u.stop()
		p.silence()
		requireWithin(t, undelayed, "the start", func() { u = start() })
	case midExchange:
		p.silenceAtNextUse()
	default:
		time.Sleep(time.Second)
		p.silence()
	}

	if at == forgotten {
		p.comeBack()
		requireWork(t, u, resumesWithin+d.backoff, "after the open connections were lost")
		return
	}

	time.Sleep(u.cached)
	began := time.Now()
	waiting := synccluster.Start(t.Context(), u.keepTrying)
	require.Eventually(t, p.isSilent, undelayed, 100*time.Millisecond, "the work does not use the dependency")

	const impatient = 3 * time.Second
	requireWithin(t, impatient+slack, "a call whose context ends", func() {
		ctx, cancel := context.WithTimeout(t.Context(), impatient)
		defer cancel()
		assert.Error(t, u.work(ctx), "the work does not need the dependency")
	})

	if len(d.problems) == 0 {
		requireWithin(t, namedWithin, "a wait that no problem names", func() { assert.Error(t, u.work(t.Context())) })
	} else {
		requireListed(t, u, d.problems, true, began.Add(namedWithin+slack))
	}
	require.Empty(t, waiting.Done, "the work does not need the dependency")
	t.Logf("named or failed after %v", time.Since(began).Round(time.Second))

	p.comeBack()
	began = time.Now()
	requireWithin(t, resumesWithin+d.backoff, "the work that has waited", func() { <-waiting.Done })
	t.Logf("resumed after %v", time.Since(began).Round(time.Second))
	if len(d.problems) > 0 {
		requireListed(t, u, d.problems, false, time.Now().Add(namedWithin+resumesWithin))
	}

	p.silence()
	time.Sleep(u.cached)
	waiting = synccluster.Start(t.Context(), u.keepTrying)
	time.Sleep(impatient)
	requireWithin(t, undelayed, "the stop", func() {
		u.stop()
		_ = waiting.Stop()
	})
}

func (u user) keepTrying(ctx context.Context) error {
	for {
		err := u.work(ctx)
		if err == nil || !retry.Sleep(ctx, time.Second) {
			return err
		}
	}
}

func requireWork(t *testing.T, u user, limit time.Duration, when string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	defer cancel()
	require.NoError(t, u.keepTrying(ctx), "no work is done within %v %s", limit, when)
}

// requireWithin leaves a step that takes too long behind.
func requireWithin(t *testing.T, limit time.Duration, what string, step func()) {
	t.Helper()
	done := make(chan struct{})
	go func() {
		defer close(done)
		step()
	}()

	select {
	case <-done:
	case <-time.After(limit):
		t.Errorf("%s takes more than %v", what, limit)
	}
	if t.Failed() {
		t.FailNow()
	}
}

// requireListed waits until one of the codes is listed, or until none is.
func requireListed(t *testing.T, u user, codes []string, want bool, deadline time.Time) {
	t.Helper()
	isWanted := func(p client.ClusterProblem) bool { return slices.Contains(codes, p.Code) }
	for ; ; time.Sleep(time.Second) {
		listed, err := u.leader.Problems(t.Context())
		if err == nil && slices.ContainsFunc(listed, isWanted) == want {
			return
		}
		require.True(t, time.Now().Before(deadline), "one of %v should be listed: %v; the list is %v, %v", codes, want, listed, err)
	}
}

// until waits for a condition that the work has set in motion.
func until(ctx context.Context, isDone func() bool) error {
	for !isDone() {
		if !retry.Sleep(ctx, 500*time.Millisecond) {
			return ctx.Err()
		}
	}
	return nil
}

// newName returns a name that suits a job, a role, a pool and a host.
func newName() string { return "n" + strings.ToLower(rand.Text()[:12]) }
