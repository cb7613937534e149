package apply

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"slices"
	"sync/atomic"
	"time"

	"github.com/meros-project/meros/master/client"
)

// maxParallel is how many jobs or objects are handled at once, so that their round trips overlap.
const maxParallel = 32

// inParallel calls do for the definitions in their order, each after the calls for its parents have
// returned. After an error it starts no more calls, waits for the running ones, and returns that error.
func inParallel(defs []*definition, do func(*definition) error) (err error) {
	type result struct {
		def *definition
		err error
	}
	results, running := make(chan result), 0
	waiting, unfinished := slices.Clone(defs), map[*definition]bool{}
	for _, d := range defs {
		unfinished[d] = true
	}
	isReady := func(d *definition) bool {
		return !slices.ContainsFunc(d.parents, func(p *definition) bool { return unfinished[p] })
	}

	for {
		next := slices.IndexFunc(waiting, isReady)
		switch {
		case err == nil && next >= 0 && running < maxParallel:
			d := waiting[next]
			waiting = slices.Delete(waiting, next, next+1)
			running++
			go func() { results <- result{d, do(d)} }()
		case running > 0:
			r := <-results
			running--
			delete(unfinished, r.def)
			err = cmp.Or(err, r.err)
		default:
			return err
		}
	}
}

// throttlePause is the wait before a request that got status 429 is sent for the last time.
const throttlePause = time.Second

// A throttle sends requests one at a time once a server has answered 429. Parallel requests can exceed
// a rate limit or a cap on connections that requests in turn do not reach.
type throttle struct {
	on     atomic.Bool
	turn   chan struct{} // holds one element during a request
	gaveUp bool          // a pause did not help, so the limit is on something else, such as the number of jobs
}

func (t *throttle) wrap(api API) API {
	return func(ctx context.Context, method, path string, in, out any) error {
		if !t.on.Load() {
			if err := api(ctx, method, path, in, out); !isOverLimit(err) {
				return err
			}
			t.on.Store(true)
		}

		t.turn <- struct{}{}
		defer func() { <-t.turn }()
		err := api(ctx, method, path, in, out)
		if !isOverLimit(err) || t.gaveUp {
			return err
		}
		select {
		case <-time.After(throttlePause):
		case <-ctx.Done():
			return err
		}
		err = api(ctx, method, path, in, out)
		t.gaveUp = isOverLimit(err)
		return err
	}
}

func isOverLimit(err error) bool {
	refusal, refused := errors.AsType[*client.Error](err)
	return refused && refusal.Status == http.StatusTooManyRequests
}
