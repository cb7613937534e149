package launcher

import (
	"errors"
	"fmt"
	"time"

	"github.com/meros-project/meros/framework/internal/leader"
	"github.com/meros-project/meros/framework/launcher/internal/queue"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/internal/core/kvtable"
	"github.com/meros-project/meros/internal/host/hosted"
	"github.com/meros-project/meros/offer"
)

const (
	// retryOutline is the delay before a takeover reads a busy store again.
	retryOutline = 250 * time.Millisecond
	// limitFor is how long the store's limit is used before it is read again.
	limitFor = 5 * time.Second
)

// An excerptStore reads parts of values beside its commits, as store.InCluster does. With any other
// store, all inputs and results stay in memory.
type excerptStore interface {
	Outline(prefix string, add func(kvtable.Excerpt), done func(error))
	Fetch(places []kvtable.Place, done func([]kvtable.Excerpt, error))
	Limits(done func(kvtable.Excerpts))
}

// A storeReader reads an excerptStore for a leader. Launcher.mu guards it.
type storeReader struct {
	ld      *leadership
	store   excerptStore
	askedAt time.Time // for the limit
}

// load reads the store, and restores the queue. The limit comes first, so that it holds for the first request.
func (r *storeReader) load() {
	r.store.Limits(func(page kvtable.Excerpts) {
		r.ld.fromStore(func(error) { r.loadOutline(page.Limit) })(nil)
	})
}

// loadOutline leaves out the inputs of waiting jobs.
func (r *storeReader) loadOutline(limit int64) {
	outline := new(queue.Outline)
	var next func(error)
	next = func(err error) {
		switch places := outline.Missing(); {
		case errors.Is(err, store.ErrBusy):
			r.ld.after(retryOutline, r.load)
		case err != nil:
			r.ld.fail("load the stored tasks", hosted.Mark(hosted.StoreFails, err))
		case len(places) == 0:
			r.ld.restore(outline, limit)
		default:
			r.store.Fetch(places, func(found []kvtable.Excerpt, err error) {
				if err == nil {
					err = outline.Complete(found)
				}
				r.ld.fromStore(next)(err)
			})
		}
	}
	r.store.Outline(queue.Prefix, outline.Add, r.ld.fromStore(next))
}

func (r *storeReader) fetch(e queue.Fetch) {
	r.store.Fetch(e.Places, func(found []kvtable.Excerpt, err error) {
		r.ld.fromStore(func(err error) {
			if leader.Classify(err) == leader.Uncertain {
				r.ld.fail("read stored tasks", hosted.Mark(hosted.StoreFails, err))
				return
			}
			r.ld.step(queue.Fetched{Values: found})
		})(err)
	})
}

// refreshLimit keeps the tenants' shares in step with the store's limit. It accepts nil.
func (r *storeReader) refreshLimit() {
	if r != nil && r.ld.session.Now().Sub(r.askedAt).Abs() >= limitFor {
		r.readLimit()
	}
}

func (r *storeReader) readLimit() {
	r.askedAt = r.ld.session.Now()
	r.store.Limits(func(page kvtable.Excerpts) {
		r.ld.fromStore(func(error) { r.ld.step(queue.Resized{Limit: page.Limit}) })(nil)
	})
}

func (ld *leadership) reportShortened(e queue.Shortened) {
	const code = "retention-shortened"
	var problems []offer.Problem
	if s := ld.session; e.Promised != 0 {
		severity := offer.SeverityInfo // the default counts are meant to cut a busy queue's history short
		if ld.l.cfg.KeepFor != DefaultKeepFor && e.Kept < DefaultKeepFor {
			severity = offer.SeverityWarning
		}
		problems = []offer.Problem{{Code: code, Severity: severity, Kind: "framework", Subject: string(s.ID()),
			Message: fmt.Sprintf("keeps ended jobs for %v instead of %v, for lack of room",
				e.Kept.Round(time.Second), e.Promised),
			Advice: "Raise launcher.Config.KeepBytes and KeepCount, or the store's limit (--store-limit) if it is full. " +
				"Give the process more memory, or lower KeepFor to what is needed."}}
	}
	ld.l.note("report problems", ld.session.SetProblems(code, problems))
}

func (ld *leadership) reportForgottenIDs(e queue.IDsForgotten) {
	const code = "ids-forgotten"
	var problems []offer.Problem
	if e.Active {
		problems = []offer.Problem{{Code: code, Severity: offer.SeverityWarning, Kind: "framework", Subject: string(ld.session.ID()),
			Message: fmt.Sprintf("remembers the IDs of ended jobs for %v instead of %v; an older ID runs again if it is submitted again",
				e.Kept.Round(time.Second), ld.l.cfg.KeepFor),
			Advice: "Lower launcher.Config.KeepFor to the time within which callers repeat a request, and pass an empty ID to calls " +
				"that are never repeated. Up to a million IDs fit, with more memory or a larger store."}}
	}
	ld.l.note("report problems", ld.session.SetProblems(code, problems))
}
