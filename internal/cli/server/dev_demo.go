package server

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/internal/base/httpclient"
	"github.com/meros-project/meros/isolation/bridge"
	"github.com/meros-project/meros/isolation/gpu"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
	"github.com/meros-project/meros/slave"
)

const (
	demoSlaves      = 5
	demoServiceRole = "production/web"
)

func demoResources(i int) string {
	return fmt.Sprintf("cpus:8;mem:16384;disk:20480;ports:[%d-%d]", 31000+200*i, 31199+200*i)
}

func describeDemoSlave(s *slave.Config, i int) {
	s.Hostname = fmt.Sprintf("demo-%d", i+1)
	s.Attributes, _ = offer.ParseAttributes(fmt.Sprintf("rack:r%d", i%3+1))
	s.ReadySupervisors = -1
}

// runDemo fills the cluster of n, whose configuration is cfg, and keeps it busy until ctx ends.
func runDemo(outer context.Context, n *meros.Node, cfg meros.Config) error {
	ctx, stop := context.WithCancelCause(outer)
	var running sync.WaitGroup
	run := func(f func() error) {
		running.Go(func() {
			if err := f(); err != nil {
				stop(fmt.Errorf("demo: %w", err))
			}
		})
	}
	run(func() error {
		for i := 1; i < demoSlaves; i++ {
			worker, err := newDemoWorker(n, cfg, i)
			if err != nil {
				return err
			}
			run(func() error { return worker.Run(ctx) })
			select {
			case <-worker.Ready():
			case <-ctx.Done():
				return nil
			}
		}
		if err := setDemoQuotas(ctx, n); err != nil {
			return err
		}
		for _, d := range demoDefinitions {
			if err := sendDemo(ctx, http.MethodPost, "http://"+n.Addr()+d.path, d.json); err != nil {
				return err
			}
		}
		if err := submitDemoBatch(ctx, n.Addr()); err != nil {
			return err
		}
		for _, t := range demoTenants {
			run(func() error { return t.run(ctx, n) })
		}
		return nil
	})
	<-ctx.Done()
	running.Wait()
	if outer.Err() != nil {
		return nil
	}
	return context.Cause(ctx)
}

func newDemoWorker(n *meros.Node, cfg meros.Config, i int) (*meros.Node, error) {
	s := cfg.Slave
	describeDemoSlave(&s, i)
	s.Listen, s.Resources, s.DetectResources = "", resource.Must(demoResources(i)), nil
	s.GPU, s.Bridge = gpu.Config{}, bridge.Config{} // the devices and the subnet are the first slave's
	s.Logger = nil                                  // only the first slave logs, and reports its isolation
	return meros.New(meros.Config{Dir: filepath.Join(cfg.Dir, s.Hostname), NoMaster: true, Masters: []string{n.Addr()}, Slave: s, Auditor: cfg.Auditor})
}

func setDemoQuotas(ctx context.Context, n *meros.Node) error {
	m := n.Master()
	for _, q := range []struct{ role, guarantee, limit string }{
		{"production", "cpus:8;mem:8192", ""},
		{demoServiceRole, "cpus:6;mem:6144", ""},
		{"research", "cpus:12;mem:16384", "cpus:26"},
		{"research/vision", "cpus:6;mem:8192", ""},
		{"research/speech", "cpus:4;mem:4096", ""},
		{"analytics", "", "cpus:8"},
	} {
		guarantee, badGuarantee := resource.ParseQuantities(q.guarantee)
		limit, badLimit := resource.ParseQuantities(q.limit)
		if err := errors.Join(badGuarantee, badLimit); err != nil {
			return err
		}
		if err := m.ForceQuota(ctx, q.role, guarantee, limit); err != nil {
			return err
		}
	}
	return errors.Join(m.SetWeight(ctx, "research", resource.Units(2)), m.SetPreempt(ctx, demoServiceRole, offer.PreemptGuarantee))
}

const (
	demoApps = "/service/marathon/v2/apps"
	demoJobs = "/service/chronos/v1/scheduler/"
)

var demoDefinitions = []struct{ path, json string }{
	{demoApps, `{"id": "/shop/web", "instances": 3, "cpus": 1, "mem": 512, "constraints": [["rack", "GROUP_BY"]],
		"cmd": "touch up; while :; do echo \"$(date +%T) GET /cart 200\"; sleep 3; done",
		"healthChecks": [{"protocol": "COMMAND", "command": {"value": "test -e up"}, "intervalSeconds": 10}]}`},
	{demoApps, `{"id": "/shop/api", "instances": 2, "cpus": 1, "mem": 1024, "constraints": [["hostname", "UNIQUE"]],
		"cmd": "while :; do echo \"$(date +%T) POST /orders 201\"; sleep 5; done"}`},
	{demoApps, `{"id": "/shop/cache", "cpus": 0.5, "mem": 2048, "cmd": "echo ready; exec sleep 1000000"}`},
	{demoJobs + "iso8601", `{"name": "extract", "schedule": "R//PT1M", "cpus": 0.5, "command": "echo exporting orders; sleep 5"}`},
	{demoJobs + "dependency", `{"name": "transform", "parents": ["extract"], "cpus": 0.5, "command": "echo joining customers; sleep 5"}`},
	{demoJobs + "dependency", `{"name": "report", "parents": ["transform"], "command": "echo report sent"}`},
	{demoJobs + "iso8601", `{"name": "fails-on-purpose", "schedule": "R//PT5M", "retries": 0, "command": "echo 'this sample shows what a failed job looks like' >&2; exit 1"}`},
}

// sendDemo sends a definition, and retries while the framework is starting.
func sendDemo(ctx context.Context, method, url, json string) error {
	for {
		req, err := http.NewRequestWithContext(ctx, method, url, strings.NewReader(json))
		if err != nil {
			return err
		}
		req.Header.Set("Content-Type", "application/json")
		resp, err := httpclient.New(httpclient.Options{}).Do(req)
		if err != nil {
			return err
		}
		body, _ := io.ReadAll(io.LimitReader(resp.Body, 1<<10))
		_ = resp.Body.Close()
		switch {
		case resp.StatusCode < 300:
			return nil
		case resp.StatusCode != http.StatusServiceUnavailable:
			return fmt.Errorf("%s %s: %s: %s", method, url, resp.Status, body)
		}
		select {
		case <-time.After(50 * time.Millisecond):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// A demoTenant keeps a fixed number of jobs submitted. Together the tenants want more than there is.
type demoTenant struct {
	name, role, job, resources string
	backlog                    int // jobs submitted at any time
	gang                       int // tasks in each job
	seconds                    int // of the shortest job
}

var demoTenants = []demoTenant{
	{name: "vision-training", role: "research/vision", job: "train", resources: "cpus:3;mem:4096", backlog: 2, gang: 4, seconds: 60},
	{name: "speech-sweep", role: "research/speech", job: "trial", resources: "cpus:2;mem:2048", backlog: 5, gang: 1, seconds: 40},
	{name: "nightly-queries", role: "analytics", job: "query", resources: "cpus:1;mem:1024", backlog: 10, gang: 1, seconds: 20},
}

func (t demoTenant) run(ctx context.Context, n *meros.Node) error {
	submitted, ended := 0, 0
	submit := func(l *launcher.Launcher) error {
		submitted++
		return t.submit(l, submitted)
	}
	l, err := launcher.New(launcher.Config{Core: core.Config{Roles: []string{t.role}},
		OnOutcome: func(_ context.Context, l *launcher.Launcher, o launcher.Outcome) error {
			if o.Kind != launcher.Ended || o.Task == "" {
				return nil
			}
			if ended++; ended%t.gang != 0 {
				return nil
			}
			return submit(l)
		}})
	for i := 0; i < t.backlog && err == nil; i++ {
		err = submit(l)
	}
	if err != nil {
		return err
	}
	cfg := n.Framework(t.name)
	cfg.Roles = []string{t.role}
	return l.Run(ctx, cfg)
}

func (t demoTenant) submit(l *launcher.Launcher, number int) error {
	seconds := t.seconds + number*7%t.seconds
	task := func(id string) launcher.Task {
		script := fmt.Sprintf(`i=0; while [ $i -lt %d ]; do i=$((i+1)); echo "step $i of %[1]d"; sleep 4; done`, seconds/4)
		return launcher.Task{Task: offer.Task{ID: offer.TaskID(id), Name: id, Resources: resource.Must(t.resources),
			MaxCompletion: time.Duration(seconds+30) * time.Second, Command: &offer.Command{Shell: true, Value: script}}}
	}
	id := fmt.Sprintf("%s-%d", t.job, number)
	if t.gang == 1 {
		return l.Submit(task(id))
	}
	g := launcher.Group{ID: id}
	for i := range t.gang {
		g.Tasks = append(g.Tasks, task(fmt.Sprintf("%s-rank%d", id, i)))
	}
	return l.SubmitGroup(g)
}
