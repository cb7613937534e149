package chronos

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/meros-project/meros/framework/chronos"
	"github.com/meros-project/meros/internal/testutil/cronjudge"
)

// An entry is a job as its client knows it.
type entry struct {
	name    string
	version int
	asked   *chronos.Chronos // whose answer is waited for: a client asks for one thing after the other
	lost    bool             // an answer never came
	gone    bool
	schedule
	job  chronos.Job // as it was sent last
	sent cronjudge.Schedule
}

// A schedule is drawn as in the published analysis: runs of a job never overlap when all is well.
type schedule struct {
	seconds, exit  int // of a run
	epsilon, every time.Duration
	count          int
}

func (w *world) draw() schedule {
	s := schedule{seconds: w.rng.IntN(10), count: 1 + w.rng.IntN(99)}
	s.epsilon = time.Duration(10+w.rng.IntN(20)) * time.Second
	s.every = time.Duration(1+s.seconds+5+w.rng.IntN(30))*time.Second + s.epsilon
	return s
}

// planJobs adds a job about every 30 s. In half of the seeds that is all, as it was published; in the others jobs are changed, deleted and read too,
// run after others, fail, and have what their schedules may have.
func (w *world) planJobs() {
	rich := w.rng.IntN(2) == 0
	for at := w.between(5*time.Second, 30*time.Second); at < lastJobs; at += w.between(20*time.Second, 40*time.Second) {
		w.at(at, func() {
			j := &entry{name: fmt.Sprintf("job%d", len(w.jobs)+1), schedule: w.draw()}
			w.jobs = append(w.jobs, j)
			w.put(j, rich)
		})
		if rich {
			for range 2 {
				w.at(at+w.between(time.Second, 3*time.Minute), w.change)
			}
			for range 3 {
				w.at(at+w.between(0, 2*time.Minute), func() { w.read(w.jobs[w.rng.IntN(len(w.jobs))]) })
			}
		}
	}
}

// change replaces or deletes a job, adds one that runs after others, sends one again as it was, or kills what runs of one.
func (w *world) change() {
	j := w.jobs[w.rng.IntN(len(w.jobs))]
	if j.gone || j.lost || j.asked != nil {
		return
	}
	switch w.rng.IntN(6) {
	case 0:
		j.schedule = w.draw()
		w.put(j, true)
	case 1:
		w.remove(j)
	case 2:
		child := &entry{name: j.name + ".child", schedule: schedule{seconds: w.rng.IntN(5), epsilon: 20 * time.Second}}
		for _, other := range w.jobs {
			if other.name == child.name {
				return
			}
		}
		parents := []string{j.name}
		if other := w.jobs[w.rng.IntN(len(w.jobs))]; w.rng.IntN(2) == 0 && other != j && !other.gone {
			parents = append(parents, other.name)
		}
		w.jobs = append(w.jobs, child)
		w.put(child, false, parents...)
	case 3, 4:
		if cron := w.cron(); cron != nil && j.version > 0 {
			w.send(cron, j)
		}
	case 5:
		if cron := w.cron(); cron != nil {
			cron.KillTasks(j.name, w.answered(j, w.ask(cron, j, cronjudge.Kill)))
		}
	}
}

// put adds or replaces a job, with options that are drawn if it is rich.
func (w *world) put(j *entry, rich bool, parents ...string) {
	cron := w.cron()
	if cron == nil {
		w.at(w.now()+time.Second, func() { w.put(j, rich, parents...) })
		return
	}
	j.version++
	job := chronos.NewJob(j.name, fmt.Sprintf("sleep %d; exit %d", j.seconds, j.exit))
	job.CPUs, job.Mem, job.Disk, job.Retries = 0.01, 1, 1, 0
	job.Description = fmt.Sprint("v", j.version)
	job.Epsilon = fmt.Sprintf("PT%dS", int(j.epsilon.Seconds()))
	s := cronjudge.Schedule{Epsilon: j.epsilon, Parents: parents}
	if job.Parents = parents; len(parents) == 0 {
		s.From, s.Every, s.Count = (w.now() + 10*time.Second).Truncate(time.Millisecond), j.every, j.count
		job.Schedule = fmt.Sprintf("R%d/%s/PT%dS", s.Count, w.began.Add(s.From).UTC().Format("2006-01-02T15:04:05.000Z"), int(s.Every.Seconds()))
	}
	if rich {
		switch w.rng.IntN(6) {
		case 0:
			s.Once, job.AtMostOnce = true, true
		case 1:
			s.Concurrent, job.Concurrent = true, true
		case 2:
			s.CatchUp, job.CatchUp = true, "last"
		case 3:
			job.Command, job.Retries = fmt.Sprintf("sleep %d; exit 3", j.seconds), 1
		}
	}
	j.job, j.sent = job, s
	w.send(cron, j)
}

func (w *world) send(cron *instance, j *entry) {
	op := w.ask(cron, j, cronjudge.Put)
	op.Value, op.Schedule = j.job.Description, j.sent
	cron.AddJob(j.job, w.answered(j, op))
}

func (w *world) remove(j *entry) {
	cron := w.cron()
	if cron == nil {
		return
	}
	op := w.ask(cron, j, cronjudge.Delete)
	cron.DeleteJob(j.name, w.answered(j, op))
}

func (w *world) read(j *entry) {
	cron := w.cron()
	if cron == nil || !cron.Leading() {
		return
	}
	op := &cronjudge.Op{Kind: cronjudge.Get, Job: j.name, Call: w.now(), Return: cronjudge.Never}
	w.ops = append(w.ops, op)
	cron.Confirm(func(err error) {
		if err != nil {
			return
		}
		op.Return = w.now()
		if job, is := cron.Job(j.name); is {
			op.Value = job.Description
		}
	})
}

// ask writes down a question.
func (w *world) ask(cron *instance, j *entry, kind cronjudge.OpKind) *cronjudge.Op {
	op := &cronjudge.Op{Kind: kind, Job: j.name, Call: w.now(), Return: cronjudge.Never}
	w.ops = append(w.ops, op)
	j.asked = cron.Chronos
	return op
}

// answered writes down the answer.
func (w *world) answered(j *entry, op *cronjudge.Op) func(error) {
	return func(err error) {
		j.asked = nil
		var refused *chronos.Error
		switch {
		case err == nil:
			j.gone = j.gone || op.Kind == cronjudge.Delete
		case !errors.As(err, &refused):
			w.t.Errorf("%s %s: %v", op.Kind, op.Job, err)
		case refused.Status == 504:
			j.lost = true
			return // it may be done yet
		case refused.Status == 409 && op.Kind == cronjudge.Delete: // others depend on it
			w.ops = slices.DeleteFunc(w.ops, func(o *cronjudge.Op) bool { return o == op })
		case refused.Status == 404 && op.Kind != cronjudge.Put, refused.Status == 503, strings.HasPrefix(refused.Field, "parents"): // deleted meanwhile
			op.Refused = true
		default:
			w.t.Errorf("%s %s: %d %v", op.Kind, op.Job, refused.Status, err)
		}
		op.Return = w.now()
	}
}
