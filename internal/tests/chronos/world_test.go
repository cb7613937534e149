package chronos

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/chronos"
	"github.com/meros-project/meros/framework/frameworktest"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/internal/testutil/cronjudge"
	"github.com/meros-project/meros/offer"
)

const masters = 3

// A world is one seed: a cluster, a Chronos on it, its clients, and what is written down of them.
type world struct {
	t       *testing.T
	rng     *rand.Rand
	cluster *frameworktest.Cluster
	began   time.Time
	store   store.Store // nil: it is in the masters' log
	crons   []*instance // two stand by for each other
	history *cronjudge.History
	ops     []*cronjudge.Op
	jobs    []*entry
	plan    []step // sorted by time
}

// An instance is a process of the cron, and whatever follows it on its machine.
type instance struct {
	*chronos.Chronos
	f     *frameworktest.Framework
	alive bool
}

// A witness records the launches that never began. The cron's own history does not show them all,
// because it gives the latest reason for a miss and has no row for a retry that it repeats.
type witness struct {
	*chronos.Chronos
	w *world
}

func (x witness) Status(ctx context.Context, s *framework.Session, st offer.Status) error {
	if w := x.w; (st.State.Terminal() || st.State == offer.Unreachable) && w.crons[0].f.Started(st.TaskID) == 0 {
		job, target, attempt := w.parse(st.TaskID)
		w.history.Strays = append(w.history.Strays, cronjudge.Stray{At: w.now(), Job: job, Target: target, Attempt: attempt})
	}
	return x.Chronos.Status(ctx, s, st)
}

// parse takes the ID of a run's task apart.
func (w *world) parse(id offer.TaskID) (job string, target time.Duration, attempt int) {
	var due int64
	_, err := fmt.Sscanf(string(id), "ct:%d:%d:%s", &due, &attempt, &job)
	require.NoError(w.t, err, "%s", id)
	return job, time.UnixMilli(due).Sub(w.began), attempt
}

// A step is something that happens from outside.
type step struct {
	at time.Duration
	do func()
}

func newWorld(t *testing.T, seed uint64) *world {
	w := &world{t: t, rng: rand.New(rand.NewPCG(seed, 0x63726f6e))}
	if kindOf(seed) == inFile {
		w.store = store.Memory() // which is to the next process what a file would be
	}
	slaves := 2 + w.rng.IntN(2)
	w.cluster = frameworktest.New(t, frameworktest.Config{Seed: seed, Slaves: slaves, Runs: runs})
	w.began = w.cluster.Now()
	w.history = &cronjudge.History{Masters: names("m", masters), Slaves: names("s", slaves), Until: length, Told: true}
	cfg := framework.Config{Name: "chronos", FailoverTimeout: 24 * time.Hour, StandBy: kindOf(seed) == aPair}
	for len(w.crons) == 0 || cfg.StandBy && len(w.crons) == 1 {
		i := &instance{Chronos: w.newChronos(), alive: true}
		i.f = w.cluster.Start(cfg, witness{i.Chronos, w})
		w.crons = append(w.crons, i)
		w.history.Instances = append(w.history.Instances, i.f.Node())
	}
	if hasHoarder(seed) {
		w.cluster.Start(framework.Config{Name: "hoarder", FailoverTimeout: 24 * time.Hour}, hoarder{})
	}
	if cfg.StandBy {
		w.at(0, w.supervise)
	}
	return w
}

// supervise starts instances again whose place was taken, as long as the world lasts.
func (w *world) supervise() {
	for _, i := range w.crons {
		if _, ended := i.f.Ended(); ended && i.alive {
			w.restart(i)
		}
	}
	w.at(w.now()+2*time.Second, w.supervise)
}

// restart begins another process, which knows what the store has.
func (w *world) restart(i *instance) {
	w.lose(i)
	i.Chronos, i.alive = w.newChronos(), true
	i.f.Restart(witness{i.Chronos, w})
}

// lose has the clients of a process wait in vain.
func (w *world) lose(i *instance) {
	for _, j := range w.jobs {
		if j.asked == i.Chronos {
			j.lost, j.asked = true, nil
		}
	}
}

// cron is the instance that a client finds: one that believes that it leads. Nil: nobody listens.
func (w *world) cron() *instance {
	if len(w.crons) == 1 {
		if w.crons[0].alive {
			return w.crons[0]
		}
		return nil
	}
	var all []*instance
	for _, i := range w.crons {
		if i.alive && i.Leading() {
			all = append(all, i)
		}
	}
	if len(all) == 0 {
		return nil
	}
	return all[w.rng.IntN(len(all))]
}

func names(prefix string, n int) (all []string) {
	for i := range n {
		all = append(all, fmt.Sprint(prefix, i+1))
	}
	return all
}

func (w *world) newChronos() *chronos.Chronos {
	s := w.store
	if s == nil {
		s = store.InCluster()
	}
	c, err := chronos.New(chronos.Config{Store: s, History: 1000, Lease: 30 * time.Second}) // as the judge assumes
	require.NoError(w.t, err)
	return c
}

// runs lets a job take as long, and end, as its command says.
func runs(_ *rand.Rand, task *offer.Task) (time.Duration, offer.Exit) {
	var seconds, exit int
	if _, err := fmt.Sscanf(task.Command.Value, "sleep %d; exit %d", &seconds, &exit); err != nil {
		panic(err)
	}
	return time.Duration(seconds)*time.Second + 10*time.Millisecond, offer.Exit{Code: exit}
}

func (w *world) now() time.Duration { return w.cluster.Now().Sub(w.began) }

// at plans a step.
func (w *world) at(at time.Duration, do func()) {
	i, _ := slices.BinarySearchFunc(w.plan, at, func(s step, at time.Duration) int {
		if s.at <= at {
			return -1
		}
		return 1
	})
	w.plan = slices.Insert(w.plan, i, step{at, do})
}

// between draws a time from whole tenths of a second.
func (w *world) between(from, to time.Duration) time.Duration {
	return from + time.Duration(w.rng.Int64N(int64((to-from)/(100*time.Millisecond))+1))*100*time.Millisecond
}

// play lets everything happen, and returns what was written down.
func (w *world) play() *cronjudge.History {
	w.planFaults()
	w.planJobs()
	for len(w.plan) > 0 && w.plan[0].at < length {
		next := w.plan[0]
		w.plan = w.plan[1:]
		if d := next.at - w.now(); d > 0 {
			w.cluster.Run(d)
		}
		next.do()
	}
	w.cluster.Run(length - w.now())
	w.record()
	return w.history
}

// record writes down what has truly run, and what the cron tells of it.
func (w *world) record() {
	h := w.history
	for _, o := range w.ops {
		h.Ops = append(h.Ops, *o)
	}
	w.recordRuns(w.crons[0].f)
	waiting := 0
	cron := w.cron()
	require.NotNil(w.t, cron, "nobody leads in the end")
	for _, j := range w.jobs {
		waiting++
		cron.History(j.name, func(rows []chronos.Row, err error) {
			waiting--
			var refused *chronos.Error
			if errors.As(err, &refused) && refused.Status == 404 {
				return
			}
			require.NoError(w.t, err)
			for _, r := range rows {
				w.row(j.name, r)
			}
		})
	}
	w.cluster.Run(time.Second)
	require.Zero(w.t, waiting, "histories that were not told")
}

func (w *world) recordRuns(f *frameworktest.Framework) {
	h := w.history
	for _, p := range f.Processes() {
		r := cronjudge.Run{Slave: h.Slaves[p.Slave], Began: p.Began.Sub(w.began), Ended: cronjudge.Never, Exit: p.Exit.Code}
		r.Job, r.Target, r.Attempt = w.parse(p.Task.ID)
		if !p.Ended.IsZero() {
			r.Ended = p.Ended.Sub(w.began)
		}
		if p.Exit.Signal != 0 {
			r.Exit = -1
		}
		for _, v := range p.Task.Command.Environment {
			if v.Name == "RUN_TOKEN" {
				var err error
				r.Token, err = strconv.ParseUint(v.Value, 10, 64)
				require.NoError(w.t, err)
			}
		}
		h.Runs = append(h.Runs, r)
	}
}

func (w *world) row(job string, r chronos.Row) {
	target := r.Target.Sub(w.began)
	row := cronjudge.Row{Job: job, Target: target, Attempt: r.Attempt, Outcome: cronjudge.Exited}
	switch {
	case r.Status == "MISSED":
		w.history.Missed = append(w.history.Missed, cronjudge.Missed{Job: job, Target: target, Why: r.Reason})
		return
	case r.Status == "LOST", r.Status == "KILLED" && r.Start.IsZero(): // it may not have run
		row.Outcome = cronjudge.Lost
	case r.ExitCode != nil:
		row.Exit = *r.ExitCode
	case r.Status != "SUCCESS":
		row.Exit = -1
	}
	w.history.Rows = append(w.history.Rows, row)
}
