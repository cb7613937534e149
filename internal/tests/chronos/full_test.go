package chronos

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/chronos"
	"github.com/meros-project/meros/framework/frameworktest"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/internal/sim"
	"github.com/meros-project/meros/internal/testutil/cronjudge"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

const (
	lastTarget = 40 * time.Minute
	drained    = 55 * time.Minute
)

// A fullWorld has jobs without an epsilon, which ask for more room than its one slave has.
type fullWorld struct {
	world
	sim     *sim.World
	f       *frameworktest.Framework
	current *chronos.Chronos
}

func newFullWorld(t *testing.T, seed uint64) *fullWorld {
	w := &fullWorld{world: world{t: t, rng: rand.New(rand.NewPCG(seed, 0x66756c6c))}}
	r := &restorer{T: t}
	w.cluster = frameworktest.New(r, frameworktest.Config{Seed: seed, Masters: 1, Slaves: 1, Faults: frameworktest.Calm, Runs: runs,
		Resources: resource.Must("cpus:4;mem:4096;disk:4096")})
	w.sim = r.world
	w.began = w.cluster.Now()

	w.f = w.cluster.Start(framework.Config{Name: "chronos", StandBy: true, FailoverTimeout: offer.NoFailoverTimeout, Capabilities: offer.PartitionAware}, w.next())
	w.history = &cronjudge.History{Masters: names("m", 1), Slaves: names("s", 1), Instances: []string{w.f.Node()}, Until: drained}
	w.cluster.Until(time.Minute, w.current.Leading)
	return w
}

// next makes a Chronos whose rows are recorded at once, because a restore rolls its history back.
func (w *fullWorld) next() *chronos.Chronos {
	var err error
	w.current, err = chronos.New(chronos.Config{Store: store.InCluster(), Lease: 30 * time.Second, OnRow: func(job string, r chronos.Row) {
		w.row(job, r)
		if r.Status == "MISSED" {
			m := &w.history.Missed[len(w.history.Missed)-1]
			m.At = w.now()
			m.Alarm = w.hasAlarm(job) || w.failedSince(job, r.End)
		}
	}})
	require.NoError(w.t, err)
	return w.current
}

func (w *fullWorld) hasAlarm(job string) bool {
	return slices.ContainsFunc(w.current.Summaries(), func(s chronos.Summary) bool { return s.Name == job && s.Missed && s.Status == "failure" })
}

// failedSince reports whether a failure has replaced an alarm before the miss was durable. That happens
// when a run in a backup turns out to be gone.
func (w *fullWorld) failedSince(job string, since time.Time) bool {
	j, _ := w.current.Job(job)
	at, err := time.Parse(time.RFC3339, j.LastError)
	return err == nil && !at.Before(since)
}

func (w *fullWorld) add(name string, seconds int, s cronjudge.Schedule) {
	job := chronos.NewJob(name, fmt.Sprintf("sleep %d; exit 0", seconds))
	job.CPUs, job.Retries, job.Concurrent = 1, 0, s.Concurrent
	job.Schedule = fmt.Sprintf("R%d/%s/PT%dS", s.Count, w.began.Add(s.From).UTC().Format(time.RFC3339Nano), int(s.Every.Seconds()))

	s.Patient, s.Epsilon, s.Once = true, time.Minute, true
	op := cronjudge.Op{Kind: cronjudge.Put, Job: name, Value: "v1", Schedule: s, Call: w.now()}
	w.current.AddJob(job, func(err error) {
		require.NoError(w.t, err)
		op.Return = w.now()
		w.history.Ops = append(w.history.Ops, op)
	})
}

// The ways in which Chronos meets a restore.
const (
	withoutHold = iota
	leadsOnHold
	diesOnHold
	startsAfterHold
	restoreKinds
)

// restore takes two minutes.
func (w *fullWorld) restore(saved []byte, how int) {
	w.fault(cronjudge.Restored, w.now()+2*time.Minute)
	w.f.Kill()
	if how == withoutHold {
		w.sim.RestoreSnapshot(saved)
	} else {
		w.sim.RestoreOnHold(saved)
	}
	if how == leadsOnHold || how == diesOnHold {
		w.f.Restart(w.next())
	}

	if how == leadsOnHold {
		w.cluster.Run(2 * time.Minute)
		w.sim.Resume()
		return
	}
	w.cluster.Run(110 * time.Second)
	w.f.Kill()
	w.sim.Resume()
	w.cluster.Run(10 * time.Second)
	w.f.Restart(w.next())
}

func (w *fullWorld) stopChronos(d time.Duration) {
	w.fault(cronjudge.Down, w.now()+d, w.f.Node())
	w.f.Kill()
	w.cluster.Run(d)
	w.f.Restart(w.next())
}

// judge lets the queue drain, and fails for any verdict.
func (w *fullWorld) judge(until time.Duration) *cronjudge.Report {
	w.history.Until = until
	w.cluster.Run(until - w.now())
	w.recordRuns(w.f)
	report := cronjudge.Judge(w.history, cronjudge.Limits{})
	if len(report.Verdicts) > 0 {
		w.t.Fatalf("%v\nthe history:\n%s", report.Verdicts, w.history)
	}
	return report
}

func TestFullCluster_FailoversAndRestores(t *testing.T) {
	first, n := seeds()
	for seed := first; seed < first+uint64(n); seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			w := newFullWorld(t, seed)
			for _, name := range names("job", 10) {
				s := cronjudge.Schedule{From: w.between(time.Minute, 3*time.Minute), Concurrent: w.rng.IntN(4) == 0}
				s.Every = time.Duration(1+w.rng.IntN(8)) * time.Minute
				s.Count = int((lastTarget - s.From) / s.Every)
				w.add(name, 30+w.rng.IntN(200), s)
			}

			for _, fault := range w.rng.Perm(4) {
				w.cluster.Run(w.between(2*time.Minute, 6*time.Minute))
				switch fault {
				case 0:
					w.stopChronos(time.Second)
				case 1:
					w.stopChronos(w.between(time.Minute, 8*time.Minute))
				case 2:
					w.fault(cronjudge.Down, w.now()+time.Second, "m1")
					w.cluster.KillLeader(time.Second)
				case 3:
					saved := w.sim.SaveSnapshot()
					w.cluster.Run(w.between(time.Second, 5*time.Minute))
					w.restore(saved, int(seed%restoreKinds))
				}
			}

			r := w.judge(drained)
			t.Logf("%d targets, %d served, %d missed", r.Targets, r.Served, r.Missed)
		})
	}
}

// Ten jobs are due together, with room for four. All run, and none runs again after a restore from
// before its start. A job that is due during the restore raises its alarm, and a later one runs late.
func TestFullCluster_NightlyJobsRunOnce(t *testing.T) {
	nightly := func(from time.Duration) cronjudge.Schedule {
		return cronjudge.Schedule{From: from, Every: 24 * time.Hour, Count: 2}
	}
	for _, backupAt := range []time.Duration{30 * time.Second, 150 * time.Second} {
		for how := range restoreKinds {
			t.Run(fmt.Sprint(backupAt, "/", how), func(t *testing.T) {
				w := newFullWorld(t, 1)
				for _, name := range names("job", 10) {
					w.add(name, 70, nightly(time.Minute))
				}
				w.add("during", 1, nightly(6*time.Minute+30*time.Second))
				w.add("after", 1, nightly(8*time.Minute))
				w.cluster.Run(backupAt - w.now())
				saved := w.sim.SaveSnapshot()
				w.cluster.Run(5*time.Minute - w.now())
				require.Len(t, w.f.Processes(), 10)

				w.restore(saved, how)
				w.cluster.Run(30 * time.Second)
				w.stopChronos(3 * time.Minute)
				require.Equal(t, 11, w.judge(11*time.Minute).Served)
				require.True(t, w.hasAlarm("during"))
				require.Contains(t, fmt.Sprint(w.sim.Leading().Problems()), "has missed a run")
			})
		}
	}
}
