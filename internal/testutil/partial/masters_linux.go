package partial

import (
	"context"
	"errors"
	"net"
	"os"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/internal/testutil/netns"
	"github.com/meros-project/meros/internal/testutil/stall"
	"github.com/meros-project/meros/offer"
)

func (l *lab) reign() uint64 {
	var summary struct{ Reign uint64 }
	l.await("a master leads", func() error { return l.get("/state-summary", &summary) })
	l.must(expect(summary.Reign > 0, "the summary has no reign"))
	return summary.Reign
}

// leaderIsPaused counts the pauses that cause an election. Those of a second count, but do not fail
// the row: on a busy machine they are too close to the timeout.
func (l *lab) leaderIsPaused() (elections float64) {
	l.start(3, 1)
	leader, reign := l.leader(), l.reign()
	l.expectProblem("master-paused", leader)
	for _, ms := range []time.Duration{450, 600, 600, 600, 600, 600, 600, 600, 600, 600, 600, 1000, 1000, 1000} {
		began := time.Now()
		l.must(l.Processes[leader].Signal(syscall.SIGSTOP))
		l.sleep(ms * time.Millisecond)
		l.must(l.Processes[leader].Signal(syscall.SIGCONT))
		pause := time.Since(began)
		l.sleep(time.Second)
		if now := l.reign(); now != reign {
			l.must(expect(pause >= time.Second, "a pause of %v has caused an election", pause))
			elections, reign = elections+1, now
		}
	}
	return elections
}

// dialer is a framework's network in a namespace.
type dialer struct{ from netns.Space }

func (dialer) Listen(context.Context, string) (net.Listener, error) {
	return nil, errors.ErrUnsupported
}
func (d dialer) Dial(ctx context.Context, address string) (net.Conn, error) {
	return d.from.DialContext(ctx, "tcp", address)
}

// leaderIsKilled times the next offer to a framework that keeps its offers.
func (l *lab) leaderIsKilled() float64 {
	l.start(3, 1)
	var offered atomic.Pointer[time.Time]
	awaitOffer := func() time.Time {
		l.await("an offer comes", func() error { return expect(offered.Load() != nil, "none has") })
		return *offered.Swap(nil)
	}
	l.background.Go(func() {
		cfg := framework.Config{Name: "idle", Masters: l.Addresses(), Insecure: true, Network: dialer{l.Outside}, FailoverTimeout: time.Hour}
		l.must(framework.Run(l.ctx, cfg, framework.Funcs{OnOffers: func(context.Context, *framework.Session, []offer.Offer) error {
			offered.CompareAndSwap(nil, new(time.Now()))
			return nil
		}}))
	})
	awaitOffer()
	leader := l.leader()
	l.sleep(3 * time.Second) // peers back off from a leader that lasts only a moment
	l.expectProblem("master-unreachable", leader)
	offered.Store(nil)
	killed := time.Now()
	l.Kill(leader)
	took := awaitOffer().Sub(killed)
	l.listing.Wait()
	l.must(l.Run(leader))
	return took.Seconds()
}

func (l *lab) mastersStorageStalls() float64 {
	l.start(3, 1, "m1", "m2", "m3")
	gate := filepath.Join(l.Dir, "gate")
	l.submit("during", "", "until [ -e "+gate+" ]; do sleep 0.2; done") // its result is a write during the stall
	l.awaitRunning(1)
	l.expectProblem("master-disk-stalled", l.leader())
	for _, disk := range l.disks {
		l.must(disk.Freeze())
	}
	l.must(os.WriteFile(gate, nil, 0o644))
	l.sleep(13 * time.Second)
	for _, disk := range l.disks {
		l.must(disk.Thaw())
	}
	took := l.timeJob()
	l.must(expect(l.awaitSuccess("during").Attempts == 1, "the job that ran during the stall was repeated"))
	return took
}

func (l *lab) leaderHearsNoSlave() float64 {
	l.start(3, 3)
	leader := l.leader()
	l.expectProblem("leader-poorly-connected|leader-handed-over", leader)
	l.must(l.Network.Cut([]string{leader}, l.Slaves))
	took := l.timeJob()
	l.listing.Wait()
	l.must(l.Network.Filter())
	return took
}

// timeJob returns the seconds from now until a new job has succeeded.
func (l *lab) timeJob() float64 {
	began := time.Now()
	l.submit("timed", "", "true")
	return l.awaitSuccess("timed").Ended.Sub(began).Seconds()
}

// linkIsCut needs embedded nodes, which package stall has.
func (l *lab) linkIsCut() float64 {
	l.started()
	figures, err := stall.RunOnHosts(l.ctx, "link", l.printf)
	l.must(err)
	l.listedAfter = figures[1].Value
	return figures[0].Value
}
