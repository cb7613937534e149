package memcluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"runtime"
	"runtime/pprof"
	"strings"
	"sync"
	"time"

	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/framework/store"
)

// An Op is the kind of an Order.
type Op string

// The operations, each with the fields of Order that it reads.
const (
	Leads   Op = "leads"
	Pause   Op = "pause"   // Name
	Resume  Op = "resume"  // Name
	Submit  Op = "submit"  // the jobs, until one is refused; Delayed and Read
	Signal  Op = "signal"  // the jobs, as far as they exist
	Wait    Op = "wait"    // the jobs
	Scripts Op = "scripts" // the tenant Name submits jobs named NAME-script, each of Shape.Input bytes
	Cancel  Op = "cancel"  // all jobs
	Count   Op = "count"
	Heap    Op = "heap" // Name is a file for a profile, or empty
)

// An Order is something for a node to do.
type Order struct {
	Do   Op
	Name string
	// The jobs have this shape, and N numbers from First on. Each caller handles one at a time.
	Shape             Shape
	First, N, Callers int
	Delayed           bool // they start next month
	Read              bool // each caller waits for its result
}

// A Reply answers an Order.
type Reply struct {
	Leads    bool
	Accepted int
	Refusal  string // of the first job that found no room
	// States counts all jobs, and TopLevel those without a parent.
	States, TopLevel map[job.State]int
	LiveHeap         int64
	Error            string
}

func (o Order) carryOut(ctx context.Context, jobs *launcher.Launcher, reply *Reply) (err error) {
	switch o.Do {
	case Leads:
		reply.Leads = jobs.Session() != nil
		return nil
	case Pause:
		return jobs.PauseName(ctx, o.Name)
	case Resume:
		return jobs.ResumeName(ctx, o.Name)
	case Submit:
		return o.each(reply, func(n int) error { return o.submit(ctx, jobs, n) })
	case Signal:
		return o.each(reply, func(n int) error { return o.signal(ctx, jobs, n) })
	case Wait:
		return o.each(reply, func(n int) error { return o.wait(ctx, jobs, n) })
	case Scripts:
		api := jobs.Handler()
		return o.each(reply, func(n int) error { return o.submitScript(ctx, api, n) })
	case Cancel:
		_, err := jobs.CancelAll(ctx, job.Filter{TopLevel: true})
		return err
	case Count:
		if reply.States, err = count(ctx, jobs, job.Filter{}); err == nil {
			reply.TopLevel, err = count(ctx, jobs, job.Filter{TopLevel: true})
		}
		return err
	case Heap:
		reply.LiveHeap, err = liveHeap(o.Name)
		return err
	}
	return fmt.Errorf("the order %q is not known", o.Do)
}

// each calls do for the numbers of the jobs, until one fails or is refused.
func (o Order) each(reply *Reply, do func(n int) error) (failure error) {
	var mu sync.Mutex
	var callers sync.WaitGroup
	next := o.First
	for range max(o.Callers, 1) {
		callers.Go(func() {
			mu.Lock()
			defer mu.Unlock()
			for next < o.First+o.N && failure == nil && reply.Refusal == "" {
				n := next
				next++
				mu.Unlock()
				err := do(n)
				mu.Lock()
				switch {
				case err == nil:
					reply.Accepted++
				case errors.Is(err, store.ErrFull):
					reply.Refusal = cmp.Or(reply.Refusal, err.Error())
				default:
					failure = fmt.Errorf("job %d: %w", n, err)
				}
			}
		})
	}
	callers.Wait()
	return failure
}

func (o Order) submit(ctx context.Context, jobs *launcher.Launcher, n int) error {
	t, err := o.Shape.task(n)
	if err != nil {
		return err
	}
	if o.Delayed {
		t.Start = time.Now().AddDate(0, 1, 0)
	}
	if !o.Read {
		return jobs.Enqueue(ctx, t)
	}
	result, err := jobs.Do(ctx, t)
	if !result.Done {
		return err
	}
	return o.Shape.check(o.Shape.function().Result(result))
}

func (o Order) wait(ctx context.Context, jobs *launcher.Launcher, n int) error {
	return o.Shape.check(o.Shape.function().Wait(ctx, jobs, o.Shape.id(n)))
}

func (o Order) signal(ctx context.Context, jobs *launcher.Launcher, n int) error {
	err := jobs.SendSignal(ctx, o.Shape.id(n), job.Signal{Name: signalName})
	if errors.Is(err, launcher.ErrUnknownTask) {
		return nil
	}
	return err
}

func (o Order) submitScript(ctx context.Context, api http.Handler, n int) error {
	body := fmt.Sprintf(`{"jobs": [{"id": "%s-%d", "name": "%[1]s-script", "resources": "cpus:0.25;mem:32", "command": ": %[2]d%[3]s"}]}`,
		o.Name, n, strings.Repeat("x", o.Shape.Input))
	r := httptest.NewRequestWithContext(ctx, http.MethodPost, "http://localhost/v1/jobs", strings.NewReader(body))
	r.Header.Set("Caller", o.Name)
	r.Header.Set("Content-Type", "application/json")
	w := httptest.NewRecorder()
	api.ServeHTTP(w, r)
	switch w.Code {
	case http.StatusOK:
		return nil
	case http.StatusTooManyRequests, http.StatusInsufficientStorage:
		return errors.Join(errors.New(w.Body.String()), store.ErrFull)
	}
	return fmt.Errorf("status %d: %s", w.Code, w.Body)
}

func count(ctx context.Context, jobs *launcher.Launcher, f job.Filter) (map[job.State]int, error) {
	states := map[job.State]int{}
	counts, err := jobs.Count(ctx, f)
	for _, c := range counts {
		for state, n := range c.States {
			states[state] += n
		}
	}
	return states, err
}

func liveHeap(profile string) (int64, error) {
	var stats runtime.MemStats
	runtime.GC()
	runtime.GC() // pools empty in two steps
	runtime.ReadMemStats(&stats)
	if profile == "" {
		return int64(stats.HeapAlloc), nil
	}
	file, err := os.Create(profile)
	if err != nil {
		return 0, err
	}
	return int64(stats.HeapAlloc), errors.Join(pprof.WriteHeapProfile(file), file.Close())
}
