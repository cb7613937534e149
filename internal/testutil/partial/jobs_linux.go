package partial

import (
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/meros-project/meros/framework/launcher/job"
)

func (l *lab) submit(id, flags, script string) {
	l.meros(slices.Concat([]string{"submit", "--id", id}, strings.Fields(flags), []string{"--", "sh", "-c", script})...)
}

func (l *lab) awaitJob(id, what string, holds func(job.Job) bool) (j job.Job) {
	l.await("job "+id+" "+what, func() error {
		j = job.Job{}
		err := l.get("/service/meros-batch/v1/jobs/"+id, &j)
		return errors.Join(err, expect(holds(j), "it is %s %v: %s", j.State, j.Children, j.Why))
	})
	return j
}

func (l *lab) awaitSuccess(id string) job.Job {
	j := l.awaitJob(id, "has ended", func(j job.Job) bool { return j.State.Ended() })
	l.must(expect(j.State == job.Succeeded, "job %s is %s %v: %s", id, j.State, j.Children, j.Error))
	return j
}

// awaitRunning waits until exactly n tasks run, and no other is active.
func (l *lab) awaitRunning(n int) {
	l.await("the tasks run", func() error {
		var answer struct{ Tasks []struct{ State string } }
		err := l.get("/tasks", &answer)
		count := map[string]int{}
		for _, t := range answer.Tasks {
			count[strings.TrimPrefix(t.State, "TASK_")]++
		}
		others := count["STAGING"] + count["STARTING"] + count["KILLING"] + count["UNREACHABLE"]
		return errors.Join(err, expect(count["RUNNING"] == n && others == 0, "there are %v, not %d", count, n))
	})
}

func (l *lab) gangSlaveIsCutOff() float64 { return l.gangDelay(func() { l.cutOff("s2") }) }

func (l *lab) gangSlaveIsDrained() float64 {
	return l.gangDelay(func() {
		l.expectProblem("plan-held", "s2")
		l.meros("drain", "s2")
		l.sleep(time.Minute)
		l.meros("reactivate", "s2")
	})
}

// gangDelay plans a gang on both slaves in two hours. Behind it waits a job of twelve hours, which
// starts on s1 as soon as the plan is dropped.
func (l *lab) gangDelay(fault func()) float64 {
	plannedStart := func() (at time.Time) {
		l.await("the gang has a plan", func() error {
			var answer struct {
				Demands []struct {
					Gang  bool
					Start time.Time `json:"planned_start"`
				}
			}
			err := l.get("/queue", &answer)
			for _, d := range answer.Demands {
				if d.Gang {
					at = d.Start
				}
			}
			return errors.Join(err, expect(!at.IsZero(), "the queue is %+v", answer))
		})
		return at
	}
	l.start(1, 2)
	l.submit("first", "--cpus 2 --max-time 2h --on hostname=s1", "exec sleep 7000")
	l.awaitRunning(1)
	l.submit("gang", "--cpus 4 --max-time 1h --count 2", "true")
	plannedStart()
	l.submit("long", "--cpus 2 --max-time 12h", "exec sleep 7000")
	l.sleep(6 * time.Second) // a plan is promised once it has stood for five
	before := plannedStart()
	fault()
	l.awaitHealth()
	delay := plannedStart().Sub(before).Round(time.Second)
	l.must(expect(delay < time.Minute, "the gang starts %v later", delay))
	l.meros("batch", "cancel", "first")
	l.awaitSuccess("gang")
	return delay.Seconds()
}

func (l *lab) slaveDiskIsFull() float64 {
	l.start(1, 3, "s1")
	l.expectProblem("slave-disk-full", "s1")
	l.must(l.disks["s1"].Fill())
	l.submit("array", "--array 1-60", "sleep 0.5; echo done >result")
	array := l.awaitSuccess("array")
	l.listing.Wait()
	l.must(l.disks["s1"].Free())
	l.submit("after", "--on hostname=s1", "echo done >result")
	l.awaitSuccess("after")
	return float64(array.Children[job.Failed])
}

func (l *lab) slaveDiskHangs() float64 {
	l.start(1, 3, "s1")
	for _, other := range l.Slaves[1:] {
		l.submit("fills-"+other, "--name filler --cpus 4 --on hostname="+other, "exec sleep 7000")
	}
	l.awaitRunning(2)
	l.submit("writer", "", "while [ $MEROS_HOSTS = s1 ]; do date >>progress; sleep 1; done")
	l.awaitRunning(3)
	l.meros("batch", "cancel", "fills-s2")
	l.expectProblem("slave-disk-stalled", "s1")
	l.must(l.disks["s1"].Freeze())
	hung := time.Now()
	took := l.awaitSuccess("writer").Started.Sub(hung)
	l.must(l.disks["s1"].Thaw())
	l.awaitRunning(1) // the first attempt is killed
	return took.Seconds()
}

func (l *lab) slaveFailsEveryJob() float64 {
	l.start(1, 2)
	l.expectProblem("slave-avoided", "s2")
	l.submit("array", "--array 1-24 --retries 1 --cpus 2", "[ $MEROS_HOSTS = s1 ] || exit 127; sleep 4")
	return float64(l.awaitSuccess("array").Children[job.Failed])
}
