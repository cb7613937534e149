package main

import (
	"bufio"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"math"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/chronos"
	tasklauncher "github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/framework/marathon"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/internal/base/retry"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

func uiBenchmarks() []benchmark {
	return []benchmark{{
		name:  "ui/pages",
		what:  "the console's slowest and largest page in a large cluster, and what open consoles do to the offer latency",
		goals: []goal{{key: "p99_ms", most: true, limit: 200}, {key: "kib", most: true, limit: 300}, {key: "offer_ratio", most: true, limit: 1.5}},
		flags: func(fs *flag.FlagSet) func(context.Context, *report) error {
			var o uiOptions
			fs.IntVar(&o.slaves, "slaves", 10_000, "light slaves")
			fs.IntVar(&o.tasks, "tasks", 100_000, "running tasks of ten labels each")
			fs.IntVar(&o.items, "items", 500, "waiting demands, Marathon apps and Chronos jobs, each")
			fs.IntVar(&o.requests, "requests", 100, "requests for each page")
			fs.IntVar(&o.consoles, "consoles", 20, "live pages")
			fs.IntVar(&o.rounds, "rounds", 3, "pairs of phases, without and with the live pages")
			fs.DurationVar(&o.phase, "phase", 8*time.Second, "length of a phase")
			return o.run
		},
	}}
}

type uiOptions struct {
	slaves, tasks, items, requests, consoles, rounds int
	phase                                            time.Duration
}

// run starts three masters as processes. They learn of the tasks in a failover, as in e2e/recover.
func (o *uiOptions) run(ctx context.Context, r *report) (err error) {
	if err := errors.Join(atLeast("slaves", o.slaves, 1), atLeast("tasks", o.tasks, 1), atLeast("items", o.items, 1),
		atLeast("requests", o.requests, 1), atLeast("consoles", o.consoles, 1), atLeast("rounds", o.rounds, 1)); err != nil {
		return err
	}
	perSlave := o.tasks/o.slaves + 1
	world, err := startWorld(ctx, r, fleetConfig{slaves: o.slaves, spread: 200 * time.Millisecond, seed: 1,
		resources: resource.Must(fmt.Sprintf("cpus:%d;mem:%d", 2+perSlave/10, 1024+5*perSlave))})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, world.close()) }()
	id, rs := world.sink.session.ID(), resource.Must("cpus:0.1;mem:5")
	if err := world.fleet.load(func(i int, slave offer.SlaveID) (tasks []message.SlaveTask) {
		for n := i; n < o.tasks; n += o.slaves {
			tasks = append(tasks, runningTask(n, id, slave, rs))
		}
		return tasks
	}); err != nil {
		return err
	}
	if _, err := world.failover(ctx); err != nil {
		return err
	}
	if err := errors.Join(world.checkTasks(ctx, o.tasks), world.sink.session.Suppress()); err != nil {
		return err
	}
	r.say("%d slaves, %d tasks", o.slaves, o.tasks)

	masters := world.masters.addresses()
	ctx, cancel := context.WithCancelCause(ctx)
	var parts sync.WaitGroup
	defer parts.Wait()
	defer cancel(nil)
	start := func(run func() error) { parts.Go(func() { cancel(run()) }) }
	if err := o.startTenants(ctx, masters, start); err != nil {
		return err
	}
	client := &http.Client{Transport: &http.Transport{}}
	defer client.CloseIdleConnections()
	base := "http://" + masters[world.leader.child] + "/ui/"
	if err := o.measurePages(ctx, r, client, base, o.pages(id)); err != nil {
		return err
	}

	// The probe's slave is reserved for it, and larger than any other that it could be offered. With
	// one slave it holds no offer, which the master would rescind for other frameworks.
	const size = "10000000"
	t := newTurner(math.MaxInt, 1)
	f := newFleet(fleetConfig{masters: masters, slaves: 1, resources: resource.Must("cpus(probe):4;mem(probe):" + size), executing: true,
		finishing: func(offer.SlaveID, offer.TaskID) { t.ending() }, seed: 2})
	f.start(ctx)
	defer f.stop()
	least, _ := resource.ParseQuantities("mem:" + size)
	start(func() error {
		return framework.Run(ctx, framework.Config{Name: "probe", Masters: masters, Roles: []string{"probe"},
			MinAllocatable: map[string][]resource.Quantities{"probe": {least}}}, t)
	})
	return o.measureOffers(ctx, r, t, func(ctx context.Context, i int, updates *atomic.Int64) error {
		pages := o.pages(id)
		return watchPage(ctx, client, base+pages[i%len(pages)].path, updates)
	})
}

// A uiPage is an address, and text that shows that the page is complete.
type uiPage struct{ path, want string }

func (o *uiOptions) pages(id offer.FrameworkID) []uiPage {
	last := fmt.Sprintf("task-%08d", o.tasks-1)
	return []uiPage{{"", "can never start"}, {"queue", "Infeasible"}, {"roles", "waiting"}, {"slaves", "node-"}, {"slave?id=s-1", "task-"},
		{"frameworks", "chronos"}, {"tasks", "task-"}, {"tasks?q=name+00&state=running", "task-"},
		{fmt.Sprint("tasks?page=", o.tasks/100+1), "task-"}, {"task?framework=" + string(id) + "&id=" + last, "Status history"},
		{"services", "/app-0"}, {"service?id=/app-0", "Versions"}, {"jobs", "Dependencies"}, {"job?name=job-0", "Run history"}}
}

// startTenants runs a launcher whose tasks never fit, a Marathon with suspended apps, and a Chronos
// whose jobs are not due.
func (o *uiOptions) startTenants(ctx context.Context, masters []string, start func(func() error)) error {
	l, err := tasklauncher.New(tasklauncher.Config{Core: core.Config{Roles: []string{"waiting"}}})
	if err != nil {
		return err
	}
	for i := range o.items {
		task := offer.Task{ID: offer.TaskID(fmt.Sprint("large-", i)), Resources: resource.Must(fmt.Sprintf("cpus:%d;mem:64", 100_000+i)),
			Command: &offer.Command{Value: "true"}}
		if err := l.Submit(tasklauncher.Task{Task: task}); err != nil {
			return err
		}
	}
	start(func() error {
		return l.Run(ctx, framework.Config{Name: "waiting", Masters: masters, Roles: []string{"waiting"}})
	})

	var servers [2]*httptest.Server
	for i := range servers {
		servers[i] = httptest.NewUnstartedServer(nil)
		start(func() error { <-ctx.Done(); servers[i].Close(); return nil })
	}
	m, errMarathon := marathon.New(marathon.Config{Store: store.Memory(), Address: servers[0].Listener.Addr().String(),
		Framework: framework.Config{Name: "marathon", Masters: masters}})
	c, errChronos := chronos.New(chronos.Config{Store: store.Memory(), Address: servers[1].Listener.Addr().String(),
		Framework: framework.Config{Name: "chronos", Masters: masters}})
	if err := errors.Join(errMarathon, errChronos); err != nil {
		return err
	}
	servers[0].Config.Handler, servers[1].Config.Handler = m.Handler(), c.Handler()
	servers[0].Start()
	servers[1].Start()
	start(func() error { return m.Run(ctx) })
	start(func() error { return c.Run(ctx) })
	for i := range o.items {
		path, job := "iso8601", fmt.Sprintf(`{"name":"job-%d","command":"true","schedule":"R/2999-01-01T00:00:00Z/P1D"}`, i)
		if i%5 != 0 {
			path, job = "dependency", fmt.Sprintf(`{"name":"job-%d","command":"true","parents":["job-%d"]}`, i, i-1)
		}
		if err := errors.Join(submitJSON(ctx, servers[0], "/v2/apps", fmt.Sprintf(`{"id":"/app-%d","cmd":"true","instances":0}`, i)),
			submitJSON(ctx, servers[1], "/v1/scheduler/"+path, job)); err != nil {
			return err
		}
	}
	return nil
}

// submitJSON posts a definition, and waits while the framework does not lead yet.
func submitJSON(ctx context.Context, server *httptest.Server, path, body string) error {
	for ; ctx.Err() == nil; retry.Sleep(ctx, 20*time.Millisecond) {
		answer, err := server.Client().Post(server.URL+path, "application/json", strings.NewReader(body))
		if err != nil {
			return err
		}
		text, _ := io.ReadAll(answer.Body)
		_ = answer.Body.Close()
		if answer.StatusCode/100 == 2 {
			return nil
		}
		if answer.StatusCode != http.StatusServiceUnavailable {
			return fmt.Errorf("POST %s: %s: %s", path, answer.Status, text)
		}
	}
	return context.Cause(ctx)
}

func openPage(ctx context.Context, client *http.Client, url, accept string) (*http.Response, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return nil, err
	}
	request.Header.Set("Accept", accept)
	return client.Do(request)
}

// measurePages reports the slowest page's p99 and the largest page's size, uncompressed.
func (o *uiOptions) measurePages(ctx context.Context, r *report, client *http.Client, base string, pages []uiPage) error {
	var slowest time.Duration
	largest := 0
	for _, p := range pages {
		var took []time.Duration
		size := 0
		for deadline := time.Now().Add(time.Minute); len(took) < o.requests; {
			began := time.Now()
			answer, err := openPage(ctx, client, base+p.path, "text/html")
			if err != nil {
				return errors.Join(err, context.Cause(ctx))
			}
			html, err := io.ReadAll(answer.Body)
			_ = answer.Body.Close()
			switch {
			case err == nil && answer.StatusCode == http.StatusOK && strings.Contains(string(html), p.want):
				took, size = append(took, time.Since(began)), max(size, len(html))
			case len(took) > 0 || time.Now().After(deadline):
				return fmt.Errorf("page %q: %s, without %q: %v", p.path, answer.Status, p.want, err)
			default: // the master has not heard of everything yet
				retry.Sleep(ctx, 50*time.Millisecond)
			}
		}
		r.print("%-45s p50 %6.1f ms  p99 %6.1f ms  %4d KiB", "/ui/"+p.path, milliseconds(median(took)), milliseconds(quantile(took, 0.99)), size>>10)
		slowest, largest = max(slowest, quantile(took, 0.99)), max(largest, size)
	}
	r.set("p99_ms", milliseconds(slowest))
	r.set("kib", float64(largest)/1024)
	return nil
}

// watchPage reads a live page until ctx ends, and counts its refreshes.
func watchPage(ctx context.Context, client *http.Client, url string, refreshes *atomic.Int64) error {
	for ctx.Err() == nil {
		answer, err := openPage(ctx, client, url, "text/event-stream")
		if err == nil && answer.StatusCode != http.StatusOK {
			_ = answer.Body.Close()
			err = fmt.Errorf("%s: %s", url, answer.Status)
		}
		if err != nil && ctx.Err() == nil {
			return err
		} else if err != nil {
			break
		}
		lines := bufio.NewScanner(answer.Body)
		for lines.Buffer(nil, 1<<20); lines.Scan(); {
			if len(lines.Bytes()) == 0 {
				refreshes.Add(1)
			}
		}
		_ = answer.Body.Close()
	}
	return nil
}

// measureOffers alternates phases without and with live pages while t runs one task after another,
// and compares the p99 of the time from a task's end to the next offer. Opening the pages is part of
// their phase.
func (o *uiOptions) measureOffers(ctx context.Context, r *report, t *turner, watch func(context.Context, int, *atomic.Int64) error) error {
	take := func() (took []time.Duration) {
		t.mu.Lock()
		defer t.mu.Unlock()
		took, t.took = t.took, nil
		return took
	}
	for len(take()) == 0 && ctx.Err() == nil {
		retry.Sleep(ctx, 100*time.Millisecond)
	}
	var without, with []time.Duration
	var refreshes atomic.Int64
	for range o.rounds {
		take()
		retry.Sleep(ctx, o.phase)
		without = append(without, take()...)
		phase, cancel := context.WithTimeout(ctx, o.phase)
		errs := make([]error, o.consoles)
		var consoles sync.WaitGroup
		for i := range errs {
			consoles.Go(func() { errs[i] = watch(phase, i, &refreshes) })
		}
		consoles.Wait()
		cancel()
		with = append(with, take()...)
		if err := errors.Join(append(errs, context.Cause(ctx))...); err != nil {
			return err
		}
	}
	if len(without) == 0 || len(with) == 0 {
		return errors.New("no offer came in a whole phase; raise -phase")
	}
	r.print("offers without consoles: %d, p50 %.2f ms, p99 %.2f ms", len(without), milliseconds(median(without)), milliseconds(quantile(without, 0.99)))
	r.print("offers with %d consoles (%d refreshes): %d, p50 %.2f ms, p99 %.2f ms", o.consoles, refreshes.Load(), len(with),
		milliseconds(median(with)), milliseconds(quantile(with, 0.99)))
	r.set("offer_ratio", float64(quantile(with, 0.99))/float64(quantile(without, 0.99)))
	return nil
}
