//go:build linux

package multihost

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/meros-project/meros/framework/chronos"
	"github.com/meros-project/meros/internal/base/retry"
	"github.com/meros-project/meros/internal/testutil/cronjudge"
)

// What the cron has to do.
const (
	cronJobs    = 28
	cronCalm    = 50 * time.Second // in which it is looked at how late runs begin
	cronEnd     = 20 * time.Second // after the last fault
	cronTargets = 500              // that five minutes must have
	changeEvery = 5 * time.Second
)

// A crontab is the cron's client: it adds jobs, changes, deletes and reads some, and keeps the record for the judge.
type crontab struct {
	l      *lab
	begun  time.Time // in whole milliseconds, as schedules are
	rng    *rand.Rand
	client *http.Client
	stop   func()
	done   chan struct{}
	pace   pace

	mu      sync.Mutex
	history cronjudge.History
	rows    map[string]cronjudge.Row // by what it is of
	missed  map[string]cronjudge.Missed
	jobs    []*cronJob
}

// A cronJob is one job as its client knows it.
type cronJob struct {
	name    string
	version int
	gone    bool // or perhaps
}

func newCrontab(l *lab) *crontab {
	c := &crontab{l: l, begun: l.begun.Truncate(time.Millisecond), rng: rand.New(rand.NewPCG(l.cfg.Seed, 0x63726f6e)), client: newObserver(l.net.Bridge, nil).client, done: make(chan struct{}),
		rows: map[string]cronjudge.Row{}, missed: map[string]cronjudge.Missed{}}
	c.client.Timeout = 20 * time.Second
	c.history = cronjudge.History{Masters: names("m", masters), Slaves: names("s", slaves), Instances: names("f", frameworks), Told: true}
	return c
}

func (c *crontab) now() time.Duration { return time.Since(c.begun) }

// begin adds all jobs, and goes on changing some until finish.
func (c *crontab) begin(ctx context.Context) {
	c.pace.begin(ctx, c.begun)
	ctx, c.stop = context.WithCancel(ctx)
	for i := range cronJobs {
		c.add(ctx, i)
	}
	go func() {
		defer close(c.done)
		for retry.Sleep(ctx, changeEvery); ctx.Err() == nil; retry.Sleep(ctx, changeEvery) {
			c.change(ctx)
		}
	}()
}

func (c *crontab) add(ctx context.Context, kind int) {
	j := &cronJob{name: fmt.Sprintf("job%d", len(c.jobs)+1)}
	c.jobs = append(c.jobs, j)
	c.put(ctx, j, kind)
}

// change asks for one thing more.
func (c *crontab) change(ctx context.Context) {
	j := c.jobs[c.rng.IntN(len(c.jobs))]
	switch kind := c.rng.IntN(100); {
	case kind < 60 || j.gone:
		c.read(ctx, j)
	case kind < 85:
		c.put(ctx, j, kind)
	default:
		c.remove(ctx, j)
		c.add(ctx, kind)
	}
}

// put adds a job or replaces it. Each kind may do other things.
func (c *crontab) put(ctx context.Context, j *cronJob, kind int) {
	j.version++
	exit := 0
	every := time.Duration(9+c.rng.IntN(6)) * time.Second
	s := cronjudge.Schedule{From: (c.now() + 3*time.Second + time.Duration(c.rng.IntN(8000))*time.Millisecond).Truncate(time.Millisecond), Every: every, Count: 1 << 20,
		Epsilon: 7 * time.Second}
	job := chronos.NewJob(j.name, "bash")
	switch kind % 7 {
	case 1:
		s.Once, job.AtMostOnce = true, true
	case 2:
		s.Concurrent, job.Concurrent = true, true
	case 3:
		s.CatchUp, job.CatchUp = true, "last"
	case 4:
		exit = 3
	}
	job.Shell, job.Arguments = false, []string{"-c", cronScript, c.l.path("journal", "cron"), fmt.Sprintf("0.%d", c.rng.IntN(10)), fmt.Sprint(exit)}
	job.Environment = []chronos.Variable{{Name: "PATH", Value: os.Getenv("PATH")}}
	job.Mem, job.Disk, job.Retries, job.Epsilon = 32, 1, 0, "PT7S"
	job.Description = fmt.Sprint("v", j.version)
	job.Schedule = fmt.Sprintf("R%d/%s/PT%dS", s.Count, c.begun.Add(s.From).UTC().Format("2006-01-02T15:04:05.000Z"), int(every.Seconds()))
	body, err := json.Marshal(job)
	if err != nil {
		panic(err) // it is made of strings and numbers
	}
	op := cronjudge.Op{Kind: cronjudge.Put, Job: j.name, Value: job.Description, Schedule: s}
	j.gone = c.ask(ctx, op, http.MethodPost, "iso8601", body) != http.StatusNoContent
}

func (c *crontab) remove(ctx context.Context, j *cronJob) {
	j.gone = true
	c.ask(ctx, cronjudge.Op{Kind: cronjudge.Delete, Job: j.name}, http.MethodDelete, "job/"+j.name, nil)
}

func (c *crontab) read(ctx context.Context, j *cronJob) {
	c.ask(ctx, cronjudge.Op{Kind: cronjudge.Get, Job: j.name}, http.MethodGet, "job/"+j.name, nil)
}

// ask makes a request of any instance until one has taken it, and writes down what came of it.
func (c *crontab) ask(ctx context.Context, op cronjudge.Op, method, path string, body []byte) (status int) {
	for limit := time.Now().Add(c.l.cfg.Bound); ctx.Err() == nil && time.Now().Before(limit); retry.Sleep(ctx, 100*time.Millisecond) {
		for _, f := range names("f", frameworks) {
			op.Call = c.now()
			status, answer, err := c.call(ctx, f, method, path, body)
			op.Return = c.now()
			var dial *net.OpError
			switch {
			case errors.As(err, &dial) && dial.Op == "dial", status == http.StatusServiceUnavailable:
				continue // nothing was done
			case err != nil, status == http.StatusGatewayTimeout, status == http.StatusBadGateway:
				op.Return = cronjudge.Never
			case status == http.StatusNotFound:
				op.Refused = op.Kind == cronjudge.Delete
			case status >= 300:
				c.l.blame(fmt.Sprintf("the cron answers %s %s with %d: %s", method, path, status, answer))
			case op.Kind == cronjudge.Get:
				var job chronos.Job
				if err := json.Unmarshal(answer, &job); err != nil {
					c.l.blame(fmt.Sprintf("the cron answers %s %s with %q: %v", method, path, answer, err))
				}
				op.Value = job.Description
			}
			c.mu.Lock()
			c.history.Ops = append(c.history.Ops, op)
			c.mu.Unlock()
			return status
		}
	}
	return 0
}

// call makes one request of one instance.
func (c *crontab) call(ctx context.Context, instance, method, path string, body []byte) (status int, answer []byte, err error) {
	r, err := http.NewRequestWithContext(ctx, method, "http://"+address(instance, false)+cronPort+"/v1/scheduler/"+path, bytes.NewReader(body))
	if err != nil {
		return 0, nil, err
	}
	r.Header.Set("Content-Type", "application/json")
	resp, err := c.client.Do(r)
	if err != nil {
		return 0, nil, err
	}
	defer resp.Body.Close()
	answer, err = io.ReadAll(resp.Body)
	return resp.StatusCode, answer, err
}

// serves reports whether an instance answers a read, by itself or through the leading one.
func (c *crontab) serves(instance string) bool {
	status, _, err := c.call(context.Background(), instance, http.MethodGet, "graph/csv", nil)
	return err == nil && status == http.StatusOK
}

// mayLead is false if an instance names another one as the leader.
func (c *crontab) mayLead(instance string) bool {
	status, answer, err := c.call(context.Background(), instance, http.MethodGet, "leader", nil)
	return err != nil || status != http.StatusOK || bytes.Contains(answer, []byte(address(instance, false)+cronPort))
}

// lacking says what the cron lacks to be healthy, or nothing: one instance leads.
func (c *crontab) lacking() string {
	if !slices.ContainsFunc(names("f", frameworks), c.serves) {
		return "no instance of the cron leads"
	}
	return ""
}

// spares reports whether a fault that is about to begin leaves the leading master and the leading
// instance alone, so that no failover is needed.
func (c *crontab) spares(f Fault) bool {
	return f.Kind == StopSlave || f.Kind == Away || f.Kind == StopFramework && !slices.ContainsFunc(f.Nodes, c.mayLead)
}

// record tells the judge of a fault and of the recovery from it, which has just ended. Faults
// that take definite nodes away excuse only the misses that those nodes can explain.
func (c *crontab) record(f Fault, spared bool, began, healed time.Time) {
	fault := cronjudge.Fault{Kind: cronjudge.Shaky, From: began.Sub(c.begun), To: healed.Sub(c.begun)}
	switch f.Kind {
	case KillLeader, KillMasters, KillSlaves, KillFrameworks:
		fault.Kind, fault.Nodes = cronjudge.Down, f.Nodes
	case StopLeader, StopSlave, StopFramework, StopLong, LeaderAlone, Away:
		fault.Kind, fault.Nodes, fault.Spared = cronjudge.Parted, f.Nodes, spared
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.history.Faults = append(c.history.Faults, fault, cronjudge.Fault{Kind: cronjudge.Shaky, From: fault.To, To: c.now()})
}
