//go:build integration

package silence

import (
	"context"
	"slices"
	"testing"
	"time"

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

// A peer is a dependency that a test can silence.
type peer interface {
	silence()
	silenceAtNextUse()
	// comeBack lets new calls pass. Those that have met the silence never get an answer.
	comeBack()
}

// A user is what depends on a peer, such as a node.
type user struct {
	work   func(context.Context) error // it needs the peer each time
	stop   func()
	leader *client.Client // lists the problems; nil for a user without a cluster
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

	silenced := time.Now()
	const impatient = 3 * time.Second
	requireWithin(t, impatient+slack, "a call whose context ends", func() {
		ctx, cancel := context.WithTimeout(t.Context(), impatient)
		defer cancel()
		require.Error(t, u.work(ctx), "the work does not need the dependency")
	})

	waiting := synccluster.Start(t.Context(), u.keepTrying)
	requireProblem(t, u, d.problems, silenced.Add(namedWithin+slack))
	require.Empty(t, waiting.Done, "the work does not need the dependency")

	p.comeBack()
	requireWithin(t, resumesWithin+d.backoff, "the work that has waited", func() { <-waiting.Done })

	p.silence()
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

// requireProblem waits for one of the codes. Without any, it lets the silence last until the deadline.
func requireProblem(t *testing.T, u user, codes []string, deadline time.Time) {
	t.Helper()
	if len(codes) == 0 {
		time.Sleep(time.Until(deadline))
		return
	}

	isWanted := func(p client.ClusterProblem) bool { return slices.Contains(codes, p.Code) }
	for ; ; time.Sleep(time.Second) {
		listed, err := u.leader.Problems(t.Context())
		if slices.ContainsFunc(listed, isWanted) {
			return
		}
		require.True(t, time.Now().Before(deadline), "none of %v is listed: %v, %v", codes, listed, err)
	}
}
