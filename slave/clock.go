package slave

import (
	"context"
	"log/slog"
	"os"
	"sync"
	"time"

	"github.com/meros-project/meros/internal/base/retry"
	"github.com/meros-project/meros/internal/base/runclock"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/proto/transport"
	"github.com/meros-project/meros/internal/storage/datadir"
	"github.com/meros-project/meros/internal/storage/integrity"
	"github.com/meros-project/meros/offer"
)

// A runningTime counts how long slaves have run in a work directory. It is safe for concurrent use.
type runningTime struct {
	now  func() time.Time
	path string

	mu    sync.Mutex
	clock runclock.Clock
}

// open resumes the count. A missing or damaged file only delays deletions.
func (r *runningTime) open(path string, now func() time.Time) {
	r.path = path
	r.now = now
	content, _ := os.ReadFile(path)
	if doc, _, err := integrity.UnsealJSON(path, content); err == nil {
		r.clock = runclock.Load(doc)
	}
	r.clock.Observe(now())
}

// cutoff returns the date before which a file or record has reached an age.
func (r *runningTime) cutoff(age time.Duration) time.Time {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.clock.Observe(r.now())
	return r.clock.Cutoff(age)
}

// run stores the count whenever that is due, until ctx ends.
func (r *runningTime) run(ctx context.Context, log *slog.Logger) {
	var failures transport.Complaint
	for ; ctx.Err() == nil; retry.Sleep(ctx, selfCheckEvery) {
		if err := r.saveIfDue(); err != nil {
			failures.Failed(log, "failed to save the running time; will retry", err.Error())
		} else {
			failures.Over()
		}
	}
}

func (r *runningTime) saveIfDue() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.clock.Observe(r.now())
	if !r.clock.SaveDue() {
		return nil
	}
	if err := datadir.WriteFile(r.path, integrity.SealJSON(r.clock.Encode())); err != nil {
		return err
	}
	r.clock.Saved()
	return nil
}

// A skewWatch compares the slave's clock with the dates of the leader's pings. Only the goroutine that
// reads from the master uses it.
type skewWatch struct {
	since    time.Time // of the first ping in a row whose date differed
	reported bool
}

// check calls report with the problem while the clocks differ, and without a message when that ends.
func (w *skewWatch) check(now time.Time, envs []message.Envelope, report func(offer.Problem)) {
	for _, e := range envs {
		ping, ok := e.Message.(*message.Ping)
		if !ok {
			continue
		}
		p := offer.Problem{Code: "clock-skew"}
		switch ahead := now.Sub(ping.Time); {
		case ping.Time.IsZero() || ahead.Abs() <= runclock.Tolerance:
			if w.reported {
				report(p)
			}
			*w = skewWatch{}
		case w.since.IsZero():
			w.since = now
		case now.Sub(w.since) >= time.Second: // pings that have waited in a buffer arrive together
			p.Message = "has a clock that is " + runclock.Describe(ahead) + ", compared with the leader's"
			p.Advice = "Synchronize the clocks of both hosts. If all slaves report this, the leader's is wrong."
			w.reported = true
			report(p)
		}
	}
}
