package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/chronos"
	"github.com/meros-project/meros/framework/controller"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/framework/marathon"
	marathontypes "github.com/meros-project/meros/framework/marathon/core"
	"github.com/meros-project/meros/framework/service"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/internal/api/masterhttp"
	"github.com/meros-project/meros/internal/base/retry"
	"github.com/meros-project/meros/internal/proto/transport"
	"github.com/meros-project/meros/internal/testutil/harness"
	"github.com/meros-project/meros/master/client"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
	"github.com/meros-project/meros/offer/resource"
)

const tasksPerObject = 5

// everything is three masters as processes, with TLS, a policy and the console. The light slaves are in
// further processes. This one has the real frameworks, whose stores are in the cluster. All work grows
// with the number of slaves.
type everything struct {
	options *everythingOptions
	report  *report
	slaves  int

	dir       string
	masters   *children
	elections int // that were expected
	shards    []*harness.Piped
	detector  *transport.AddressDetector
	operator  *client.Client
	http      *http.Client
	framework framework.Config

	fail  context.CancelCauseFunc
	parts sync.WaitGroup

	services      int // endless tasks that should run
	drained, lost map[int]bool
	followerBytes int64 // that the slaves cost
	jobs          atomic.Int64

	mu       sync.Mutex
	reported fleetState
}

func (w *everything) start(ctx context.Context) error {
	began := time.Now()
	w.drained, w.lost = map[int]bool{}, map[int]bool{}
	for _, start := range []func(context.Context) error{w.startMasters, w.startSlaves, w.startMarathon, w.startController, w.settle,
		w.startChronos, w.startQueue, w.startObservers} {
		if err := start(ctx); err != nil {
			return err
		}
	}
	w.report.say("%d slaves run %d instances after %.0f s", w.slaves, w.services, time.Since(began).Seconds())
	return nil
}

func (w *everything) close() error {
	w.fail(nil)
	w.parts.Wait()
	if w.detector != nil {
		_ = w.detector.Close()
	}
	if w.operator != nil {
		w.operator.Close()
		w.http.CloseIdleConnections()
	}
	var err error
	if w.masters != nil {
		err = w.masters.stop()
	}
	return errors.Join(err, os.RemoveAll(w.dir))
}

// keep runs a part that must last as long as the benchmark.
func (w *everything) keep(name string, run func() error) {
	w.parts.Go(func() { w.fail(errors.Join(fmt.Errorf("%s has ended", name), run())) })
}

func (w *everything) every(ctx context.Context, d time.Duration, do func()) {
	w.parts.Go(func() {
		for ; ctx.Err() == nil; retry.Sleep(ctx, d) {
			do()
		}
	})
}

func (w *everything) startMasters(ctx context.Context) (err error) {
	if w.dir, err = os.MkdirTemp("", "meros-bench-"); err != nil {
		return err
	}
	if err := writeCertificates(w.dir, "master", "slave", "framework", "admin"); err != nil {
		return err
	}
	if w.masters, err = startChildren(w.dir, w.report, 3); err != nil {
		return err
	}
	for i := range w.masters.specs {
		w.masters.specs[i].Certificates, w.masters.specs[i].PingInterval = w.dir, w.options.ping
		if err := w.masters.start(i); err != nil {
			return err
		}
	}
	if _, err := w.masters.await(ctx); err != nil {
		return err
	}
	admin, errAdmin := loadCertificate(w.dir, "admin")
	tenant, errTenant := loadCertificate(w.dir, "framework")
	if err := errors.Join(errAdmin, errTenant); err != nil {
		return err
	}
	w.framework = framework.Config{Masters: w.masters.addresses(), TLS: tenant, TLSDomain: tlsDomain, StandBy: true,
		FailoverTimeout: offer.NoFailoverTimeout, Logger: w.report.logger()}
	w.detector = transport.Addresses(w.masters.addresses(), transport.Dialer{TLS: admin, Domain: tlsDomain}, nil)
	w.http = &http.Client{Transport: &http.Transport{TLSClientConfig: admin}}
	if w.operator, err = client.New(client.Config{Masters: w.masters.addresses(), TLS: admin, TLSDomain: tlsDomain}); err != nil {
		return err
	}
	p, frameworks := tenantPolicy(997, 997), []string{"framework"}
	p.Rules = append(p.Rules, access.Rule{Principals: []string{"group:" + access.GroupSlave}, Grant: "slave"},
		access.Rule{Principals: frameworks, Grant: "tenant", Roles: []string{"shop", "fleet", "cron", "batch", "idle"}},
		access.Rule{Principals: frameworks, Grant: "viewer"})
	p.Caps = []access.Cap{{Principals: frameworks, ServiceNames: 100_000, StoreMiB: 1024}}
	p.Admission = []access.Admission{{Principals: frameworks, ServicePorts: []string{"10000-20000"}}}
	p.Names = []access.Reservation{{Principals: frameworks, Frameworks: []string{"fleet"}}}
	return w.retry(ctx, func() error { return w.operator.Do(ctx, http.MethodPut, masterhttp.PolicyPath, p, nil) })
}

// A private app has ten instances, each on a slave of its own. An open app has a service port, and
// the instances of ten slaves.
func (w *everything) privateApps() int { return max(w.slaves/100, 1) }
func (w *everything) openApps() int    { return w.slaves / 10 }

func (w *everything) configFor(role string) framework.Config {
	cfg := w.framework
	cfg.Name, cfg.Roles = role, []string{role}
	return cfg
}

func (w *everything) startMarathon(ctx context.Context) error {
	m, err := marathon.New(marathon.Config{Store: store.InCluster(), Framework: w.configFor("shop"), Logger: w.report.logger(),
		Core: marathontypes.Config{MaxDeployments: 10_000}})
	if err != nil {
		return err
	}
	w.keep("Marathon", func() error { return m.Run(ctx) })
	var apps []string
	add := func(id string, instances int, fields string) {
		w.services += instances
		apps = append(apps, fmt.Sprintf(`{"id":%q,"cmd":"serve","instances":%d,"portDefinitions":[{}],%s}`, id, instances, fields))
	}
	for n := range w.privateApps() {
		add(fmt.Sprint("/db-", n), min(10, w.slaves/10), `"cpus":1,"mem":33000,"access":"tenant"`)
	}
	for n := range w.openApps() {
		add(fmt.Sprint("/web-", n), 10*w.options.instances, `"cpus":2,"mem":64`)
	}
	add("/large", w.slaves, `"cpus":1,"mem":64`) // its disruption budget grows with the cluster
	return w.retry(ctx, func() error {
		body := `{"id":"/","apps":[` + strings.Join(apps, ",") + `]}`
		_, err := m.Call(ctx, marathon.Request{Do: marathon.PutGroup, ID: "/", Body: []byte(body), Force: true})
		return err
	})
}

// startController has objects of five tasks, and one without tasks that watches the slaves.
func (w *everything) startController(ctx context.Context) error {
	reconcile := func(o *controller.Object[int, int], p *controller.Pass) error {
		if o.Spec == 0 {
			o.Status = len(p.Slaves())
		}
		for i := range o.Spec {
			if _, exists := p.Task(strconv.Itoa(i)); !exists {
				p.Start(strconv.Itoa(i), "", launcher.Task{Task: offer.Task{Endless: true, Resources: resource.Must("cpus:1;mem:32"),
					Command: &offer.Command{Shell: true, Value: "serve"}}})
			}
		}
		return nil
	}
	c, err := controller.New(controller.Kind[int, int]{Name: "fleet", Reconcile: reconcile}, controller.Config{})
	if err != nil {
		return err
	}
	w.keep("the controller", func() error {
		return c.Serve(ctx, service.Env{Store: store.InCluster(), Framework: w.configFor("fleet")})
	})
	for n := range max(w.slaves/100, 1) + 1 {
		tasks := min(n, 1) * tasksPerObject
		w.services += tasks
		if _, err := c.Apply(ctx, strconv.Itoa(n), tasks); err != nil {
			return err
		}
	}
	return nil
}

func (w *everything) startChronos(ctx context.Context) error {
	c, err := chronos.New(chronos.Config{Store: store.InCluster(), Framework: w.configFor("cron"), Logger: w.report.logger()})
	if err != nil {
		return err
	}
	w.keep("Chronos", func() error { return c.Run(ctx) })
	return w.retry(ctx, func() error { return addCronJobs(ctx, c, max(w.slaves/100, 1), "R/2020-01-01T00:00:00Z/PT10S") })
}

// startQueue submits a job a second for each 500 slaves.
func (w *everything) startQueue(ctx context.Context) error {
	jobs, err := launcher.New(launcher.Config{Store: store.InCluster(), Core: core.Config{Roles: []string{"batch"}}})
	if err != nil {
		return err
	}
	w.keep("the queue", func() error {
		return jobs.Serve(ctx, service.Env{Store: store.InCluster(), Framework: w.configFor("batch")})
	})
	submit := func() error {
		var batch []launcher.Task
		for range max(w.slaves/500, 1) {
			batch = append(batch, launcher.Task{Task: offer.Task{ID: offer.TaskID(fmt.Sprint("job-", w.jobs.Add(1))),
				Resources: resource.Must("cpus:1;mem:32"), Command: &offer.Command{Shell: true, Value: "true"}}})
		}
		return jobs.Enqueue(ctx, batch...)
	}
	if err := submit(); err != nil {
		return err
	}
	if _, err := jobs.Wait(ctx, "job-1"); err != nil {
		return err
	}
	w.every(ctx, time.Second, func() {
		if err := submit(); err != nil {
			w.fail(err)
		}
	})
	return nil
}

// startObservers starts frameworks without tasks, scrapes the masters, and keeps a console open.
func (w *everything) startObservers(ctx context.Context) error {
	for n := range w.slaves / 100 {
		cfg := w.configFor("idle")
		cfg.Name, cfg.StandBy, cfg.Suppressed = fmt.Sprint("idle-", n), false, cfg.Roles
		w.keep(cfg.Name, func() error { return framework.Run(ctx, cfg, framework.Funcs{}) })
	}
	var refreshes atomic.Int64
	for _, address := range w.masters.addresses() { // these fail on the master that is killed
		w.every(ctx, 15*time.Second, func() { _, _ = w.scrape(ctx, address) })
	}
	w.every(ctx, time.Second, func() {
		if leader, err := w.detector.Detect(ctx, election.Peer{}); err == nil {
			_ = watchPage(ctx, w.http, "https://"+leader.Address+"/ui/", &refreshes) // it ends with its master
		}
	})
	return w.await(ctx, func() string {
		if refreshes.Load() == 0 {
			return "the console shows nothing"
		}
		return ""
	})
}

// A masterReading is what one master has spent so far.
type masterReading struct {
	cpu, longest time.Duration
	unreachable  float64 // slaves that it has marked so
}

func (w *everything) read(ctx context.Context, master int) (masterReading, error) {
	var m masterReading
	errScrape := w.retry(ctx, func() (err error) {
		m, err = w.scrape(ctx, w.masters.specs[master].Listen)
		return err
	})
	cpu, errCPU := processCPU(w.masters.procs[master].Pid())
	m.cpu = cpu
	return m, errors.Join(errScrape, errCPU)
}

func (w *everything) scrape(ctx context.Context, address string) (m masterReading, err error) {
	answer, err := openPage(ctx, w.http, "https://"+address+"/metrics", "text/plain")
	if err != nil {
		return m, err
	}
	defer answer.Body.Close()
	if answer.StatusCode != http.StatusOK {
		return m, fmt.Errorf("read the metrics of %s: %s", address, answer.Status)
	}
	lines := bufio.NewScanner(answer.Body)
	for lines.Scan() {
		line := lines.Text()
		value, _ := strconv.ParseFloat(line[strings.LastIndexByte(line, ' ')+1:], 64) // zero in a comment
		switch {
		case strings.HasPrefix(line, "meros_master_busy_longest_seconds "):
			m.longest = time.Duration(value * float64(time.Second))
		case strings.Contains(line, `="slave unreachable"`):
			m.unreachable += value
		}
	}
	return m, lines.Err()
}
