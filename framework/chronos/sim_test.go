package chronos_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/chronos"
	"github.com/meros-project/meros/framework/frameworktest"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/framework/store/storetest"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/slave"
)

func TestMain(m *testing.M) {
	slave.Supervise(nil)
	goleak.VerifyTestMain(m)
}

func start(t testing.TB, s store.Store) *chronos.Chronos {
	c, err := chronos.New(chronos.Config{Store: s})
	require.NoError(t, err)
	return c
}

// done is a call that must succeed.
func done(t testing.TB, said *int) func(error) {
	return func(err error) {
		require.NoError(t, err)
		*said++
	}
}

func history(t testing.TB, cluster *frameworktest.Cluster, c *chronos.Chronos, job string) (out []string) {
	ready := false
	c.History(job, func(rows []chronos.Row, err error) {
		require.NoError(t, err)
		for _, r := range rows {
			out = append(out, strings.TrimSpace(fmt.Sprintf("%s/%d %s %s", r.Target.Format("15:04:05"), r.Attempt, r.Status, r.Reason)))
		}
		ready = true
	})
	cluster.Until(time.Minute, func() bool { return ready })
	return out
}

func every(name string, first time.Time, period string, count int) chronos.Job {
	j := chronos.NewJob(name, "true")
	j.Schedule = fmt.Sprintf("R%d/%s/%s", count, first.UTC().Format(time.RFC3339Nano), period)
	return j
}

func TestJobsRunOnTimeAndAfterEachOther(t *testing.T) {
	cluster := frameworktest.New(t, frameworktest.Config{})
	c := start(t, store.Memory())
	f := cluster.Start(framework.Config{Name: "chronos"}, c)
	said := 0
	begin := cluster.Now().Truncate(time.Minute).Add(2 * time.Minute)
	c.AddJob(every("a", begin, "PT1M", 3), done(t, &said))
	c.AddJob(every("b", begin.Add(30*time.Second), "PT2M", 2), done(t, &said))
	cluster.Until(time.Minute, func() bool { return said == 2 })
	child := chronos.NewJob("child", "true")
	child.Parents = []string{"a", "b"}
	c.AddJob(child, done(t, &said))
	cluster.Until(time.Minute, func() bool { return said == 3 })
	cluster.Run(10 * time.Minute)
	at := func(d time.Duration) string { return begin.Add(d).UTC().Format("15:04:05") }
	require.Equal(t, []string{at(0) + "/0 SUCCESS", at(time.Minute) + "/0 SUCCESS", at(2*time.Minute) + "/0 SUCCESS"}, history(t, cluster, c, "a"))
	require.Len(t, history(t, cluster, c, "child"), 2)
	f.Expect(frameworktest.AllFinished(), frameworktest.NoDuplicate(), frameworktest.StartedWithin(time.Second))
	j, known := c.Job("a")
	require.True(t, known)
	require.True(t, j.Disabled, "its schedule is over")
	require.EqualValues(t, 3, j.SuccessCount)
	require.Equal(t, "digraph G {\n  \"a\"\n  \"b\"\n  \"child\"\n  \"a\" -> \"child\"\n  \"b\" -> \"child\"\n}\n", c.GraphDOT())
	require.Equal(t, "node,a,success,idle\nnode,b,success,idle\nnode,child,success,idle\nlink,a,child\nlink,b,child\n", c.GraphCSV())
}

// Whatever strikes, also the scheduler's own process, each target ends as the package promises.
func TestEachTargetRunsOrIsMissedThroughTroubleOfAllKinds(t *testing.T) {
	faults := frameworktest.AllFaults &^ (frameworktest.DatesJump | frameworktest.MachinesSuspended)
	seeds := uint64(2)
	if testenv.Thorough(t) {
		seeds = 8
	}
	for seed := uint64(1); seed <= seeds; seed++ {
		cluster := frameworktest.New(t, frameworktest.Config{Seed: seed, Slaves: 5, Faults: faults, FaultEvery: 10 * time.Second,
			Runs: func(r *rand.Rand, _ *offer.Task) (time.Duration, offer.Exit) {
				return time.Duration(r.IntN(9000)) * time.Millisecond, offer.Exit{}
			}})
		cfg := chronos.Config{Store: store.Memory(), History: 100}
		restarted := func() *chronos.Chronos {
			if seed%2 == 0 {
				cfg.Store = store.InCluster() // which outlives the process in the masters' log
			}
			c, err := chronos.New(cfg)
			require.NoError(t, err)
			return c
		}
		c := restarted()
		f := cluster.Start(framework.Config{Name: "chronos", FailoverTimeout: 24 * time.Hour}, c)
		said := 0
		const jobs, targets = 8, 20
		begin := cluster.Now().Add(time.Minute)
		for i := range jobs {
			j := every(fmt.Sprint("job", i), begin.Add(time.Duration(i)*time.Second), "PT30S", targets)
			j.Epsilon, j.Retries, j.AtMostOnce = "PT15S", 0, i%2 == 0
			c.AddJob(j, done(t, &said))
		}
		cluster.Until(time.Minute, func() bool { return said == jobs })
		for range 5 {
			cluster.Trouble(time.Minute)
			c = restarted()
			f.Restart(c)
		}
		cluster.Run(15 * time.Minute)
		for i := range jobs {
			name := fmt.Sprint("job", i)
			rows := history(t, cluster, c, name)
			seen := map[string]string{}
			for _, row := range rows {
				target, status, _ := strings.Cut(row, "/")
				require.Empty(t, seen[target], "seed %d, %s: two rows for %s:\n%s", seed, name, target, strings.Join(rows, "\n"))
				seen[target] = status
			}
			require.Len(t, seen, targets, "seed %d, %s:\n%s", seed, name, strings.Join(rows, "\n"))
		}
		f.Expect(frameworktest.NoDuplicate(), frameworktest.NothingLeft(), frameworktest.NoDuplicateOf(func(id offer.TaskID) string {
			parts := strings.SplitN(string(id), ":", 4) // ct:DUE:ATTEMPT:JOB
			return parts[3] + " " + parts[1]
		}))
	}
}

func TestAJobsResourcesPriorityAndBoundAreThoseOfItsTasks(t *testing.T) {
	cluster := frameworktest.New(t, frameworktest.Config{Slaves: 1, Runs: func(_ *rand.Rand, task *offer.Task) (time.Duration, offer.Exit) {
		return map[string]time.Duration{"sleep": time.Hour}[task.Command.Value] + time.Second, offer.Exit{}
	}})
	c := start(t, store.Memory())
	f := cluster.Start(framework.Config{Name: "chronos"}, c)
	said := 0
	add := func(j chronos.Job) {
		c.AddJob(j, done(t, &said))
		want := said + 1
		cluster.Until(time.Minute, func() bool { return said == want })
	}
	begin := cluster.Now().Truncate(time.Minute).Add(2 * time.Minute)
	all := every("all", begin, "PT1H", 1)
	all.Command, all.CPUs, all.MaxCompletion, all.Retries = "sleep", 4, 20, 0
	add(all)
	low, high := every("low", begin.Add(5*time.Second), "PT1H", 1), every("high", begin.Add(10*time.Second), "PT1H", 1)
	low.CPUs, high.CPUs, high.HighPriority = 3, 2.5, true
	high.Mem, high.Disk, high.Owner = 64, 32, "a@example.com,b@example.com"
	high.Environment = []chronos.Variable{{Name: "CHRONOS_JOB_OWNER", Value: "somebody"}, {Name: "GREETING", Value: "hello"}}
	add(low)
	add(high)
	never, stopped := chronos.NewJob("never", "true"), every("stopped", begin, "PT1S", 1000)
	never.Schedule = "R0//PT0M"
	add(never)
	add(stopped)
	stopped.Schedule = "R0//PT0M" // as clients end a schedule
	add(stopped)

	cluster.Run(3 * time.Minute)
	var names []string
	for _, p := range f.Processes() {
		names = append(names, p.Task.Name)
	}
	require.Equal(t, []string{"ChronosTask:all", "ChronosTask:high", "ChronosTask:low"}, names)
	require.Equal(t, []string{begin.UTC().Format("15:04:05") + "/0 FAILURE it ran longer than 20s"}, history(t, cluster, c, "all"))
	var got []string
	for _, v := range f.Processes()[1].Task.Command.Environment {
		if strings.HasPrefix(v.Name, "CHRONOS_") || v.Name == "GREETING" {
			got = append(got, v.Name+"="+v.Value)
		}
	}
	require.Equal(t, []string{"CHRONOS_JOB_OWNER=a@example.com,b@example.com", "CHRONOS_JOB_NAME=high", "CHRONOS_RESOURCE_MEM=64", "CHRONOS_RESOURCE_CPU=2.5",
		"CHRONOS_RESOURCE_DISK=32", fmt.Sprint("CHRONOS_JOB_RUN_TIME=", begin.Add(10*time.Second).UnixMilli()), "CHRONOS_JOB_RUN_ATTEMPT=0", "GREETING=hello"}, got)
	for _, name := range []string{"never", "stopped"} {
		j, known := c.Job(name)
		require.True(t, known)
		require.Empty(t, j.NextRun)
		require.False(t, j.Disabled)
	}
}

// An instance that is cut off does not know that another one leads since. What it remembers is told to nobody.
func TestAnInstanceThatWasReplacedDoesNotTellWhatItRemembers(t *testing.T) {
	cluster := frameworktest.New(t, frameworktest.Config{})
	var crons [2]*chronos.Chronos
	var nodes [2]*frameworktest.Framework
	for i := range crons {
		crons[i] = start(t, store.InCluster())
		nodes[i] = cluster.Start(framework.Config{Name: "chronos", StandBy: true}, crons[i])
		cluster.Until(time.Minute, func() bool { return crons[0].Leading() })
	}
	said := 0
	crons[0].AddJob(every("a", cluster.Now().Add(time.Hour), "PT1H", 3), done(t, &said))
	cluster.Until(time.Minute, func() bool { return said == 1 })
	crons[0].Confirm(done(t, &said))
	cluster.Until(time.Minute, func() bool { return said == 2 })
	early := false
	crons[1].Confirm(func(err error) { // it is subscribed, and reads its jobs
		require.Error(t, err)
		early = true
	})

	cluster.Part(2*time.Minute, nodes[0].Node())
	cluster.Until(time.Minute, func() bool { return crons[1].Leading() })
	require.True(t, early)
	crons[1].DeleteJob("a", done(t, &said))
	cluster.Until(time.Minute, func() bool { return said == 3 })
	_, remembers := crons[0].Job("a")
	require.True(t, remembers)
	crons[0].Confirm(func(err error) { require.Error(t, err) })
	crons[1].AddJob(every("b", cluster.Now().Add(time.Hour), "PT1H", 3), done(t, &said))
	cluster.Until(time.Minute, func() bool { return said == 4 })
	for _, ask := range []func(string, func(error)){crons[0].DeleteJob, crons[0].KillTasks} { // b, which it never knew, and a, of which nothing runs
		for _, name := range []string{"a", "b"} {
			ask(name, func(err error) { t.Errorf("%s: an instance that does not lead has answered %v", name, err) })
		}
	}
	cluster.Until(5*time.Minute, func() bool { _, ended := nodes[0].Ended(); return ended })
	crons[1].Confirm(done(t, &said))
	cluster.Until(time.Minute, func() bool { return said == 5 })
	_, remembers = crons[1].Job("a")
	require.False(t, remembers)
}

func TestJobsAreDeletedFromAFullStore(t *testing.T) {
	cluster := frameworktest.New(t, frameworktest.Config{})
	state := store.Memory()
	c, said := start(t, state), 0
	f := cluster.Start(framework.Config{Name: "chronos"}, c)
	begin := cluster.Now().Truncate(time.Minute).Add(2 * time.Minute)
	large := every("large", begin.Add(time.Hour), "PT1H", 1)
	large.Description = strings.Repeat("x", 2000)
	c.AddJob(large, done(t, &said))
	c.AddJob(every("also", begin.Add(-time.Second), "PT1H", 1), done(t, &said))
	c.AddJob(every("due", begin, "PT1H", 1), done(t, &said))
	cluster.Until(time.Minute, func() bool { return said == 3 })
	storetest.Fill(t, state, func(done func() bool) { cluster.Until(time.Minute, done) })
	c.AddJob(every("more", begin.Add(time.Hour), "PT1H", 1), func(err error) { require.ErrorContains(t, err, "full"); said++ })
	cluster.Until(time.Minute, func() bool { return said == 4 })
	cluster.Run(begin.Add(10 * time.Second).Sub(cluster.Now()))
	require.Len(t, f.Processes(), 2, "accepted jobs run in the reserved room")
	storetest.Fill(t, state, func(done func() bool) { cluster.Until(time.Minute, done) })
	c.DeleteJob("also", done(t, &said))
	cluster.Until(10*time.Second, func() bool { return said == 5 })
	c.DeleteJob("large", done(t, &said))
	cluster.Until(10*time.Second, func() bool { return said == 6 })
	cluster.Run(time.Minute)
	require.Equal(t, []string{begin.UTC().Format("15:04:05") + "/0 SUCCESS"}, history(t, cluster, c, "due"))
}

// The place of a row depends on how many are kept.
func TestAHistoryThatIsMadeShorterKeepsItsLastRows(t *testing.T) {
	cluster := frameworktest.New(t, frameworktest.Config{})
	state := store.Memory()
	next := func(size int) *chronos.Chronos {
		c, err := chronos.New(chronos.Config{Store: state, History: size})
		require.NoError(t, err)
		return c
	}
	c, said := next(8), 0
	f := cluster.Start(framework.Config{Name: "chronos"}, c)
	c.AddJob(every("a", cluster.Now().Add(time.Minute), "PT1M", 13), done(t, &said))
	cluster.Run(15 * time.Minute)
	rows := history(t, cluster, c, "a")
	require.Len(t, rows, 8)
	// A job that was deleted once has left this behind.
	state.Commit([]store.Change{{Key: "h/gone/7", Value: []byte(`{"n":7}`)}}, func(_ uint64, err error) { require.NoError(t, err) })
	for _, size := range []int{3, 5, 2} {
		c = next(size)
		f.Restart(c)
		cluster.Run(10 * time.Second)
		rows = rows[max(len(rows)-size, 0):]
		require.Equal(t, rows, history(t, cluster, c, "a"))
	}
	c.DeleteJob("a", done(t, &said))
	cluster.Until(time.Minute, func() bool { return said == 2 })
	var left []store.Entry
	listed := false
	state.List("h/", func(entries []store.Entry, err error) {
		require.NoError(t, err)
		left, listed = entries, true
	})
	cluster.Until(time.Minute, func() bool { return listed })
	require.Empty(t, left)
}

// The process dies between the record of a launch and the launch itself. The job may run once at most, and does.
func TestATargetOutlivesAProcessThatHadNotLaunchedItYet(t *testing.T) {
	cluster := frameworktest.New(t, frameworktest.Config{})
	state := store.Memory()
	c, said := start(t, state), 0
	f := cluster.Start(framework.Config{Name: "chronos"}, c)
	cluster.Until(time.Minute, c.Leading)
	begin := cluster.Now().Truncate(time.Minute).Add(2 * time.Minute)
	j := every("a", begin, "PT1H", 1)
	j.AtMostOnce = true
	c.AddJob(j, done(t, &said))
	dead := false
	stop := state.Watch("r/a/", func(uint64, []store.Change) {
		if !dead {
			dead = true
			f.Kill()
		}
	})
	defer stop()
	cluster.Until(3*time.Minute, func() bool { return dead })
	cluster.Run(5 * time.Second)
	require.Empty(t, f.Processes())
	c = start(t, state)
	f.Restart(c)
	cluster.Run(time.Minute)
	require.Equal(t, []string{begin.UTC().Format("15:04:05") + "/1 SUCCESS"}, history(t, cluster, c, "a"))
	f.Expect(frameworktest.AllFinished(), frameworktest.NoDuplicate())
}
