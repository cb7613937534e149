package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

const lease = 5 * time.Minute

var need = resource.Must("cpus:0.1;mem:32")

// A runner schedules jobs for one session.
type runner struct {
	store store.Store
	jobs  []job
	out   io.Writer

	session *framework.Session
	loaded  bool
	early   []offer.Status // held until the records are loaded
}

func newRunner(st store.Store, jobs []job, out io.Writer) *runner {
	return &runner{store: st, jobs: slices.Clone(jobs), out: out}
}

func (r *runner) Subscribed(_ context.Context, s *framework.Session) error {
	if r.session == nil {
		r.session = s
		store.Bind(r.store, s)
		r.store.List("", func(entries []store.Entry, err error) {
			if err == nil {
				err = r.load(entries)
			}
			r.check(err)
		})
	}
	return nil
}

func (r *runner) load(entries []store.Entry) error {
	for _, e := range entries {
		if j := r.named(e.Key); j != nil {
			if err := json.Unmarshal(e.Value, &j.record); err != nil {
				return fmt.Errorf("job %s is %w: %w", e.Key, store.ErrDamaged, err)
			}
		}
	}
	r.loaded = true
	if r.session.OnHold() {
		r.distrustBackup()
	}
	for i := range r.jobs {
		r.schedule(&r.jobs[i])
	}
	for _, st := range r.early {
		r.apply(st)
	}
	r.early = nil
	r.session.After(0, r.reconcile)
	return r.announce()
}

// schedule asks for offers after a pause, which doubles with each retry.
func (r *runner) schedule(j *job) {
	if !j.needsAttempt() {
		return
	}
	pause := time.Second * (1<<min(j.Retries, 6) - 1)
	r.session.After(pause, func(_ context.Context, s *framework.Session) error {
		j.ready = j.needsAttempt()
		return s.Revive(j.role)
	})
}

func (r *runner) Offers(_ context.Context, s *framework.Session, offers []offer.Offer) error {
	for _, o := range offers {
		j := r.find(func(j job) bool { return j.ready && j.role == o.Role })
		switch {
		case j == nil:
			r.check(errors.Join(s.Suppress(o.Role), s.Decline([]offer.OfferID{o.ID})))
		case !o.Resources.Contains(need):
			r.check(s.Decline([]offer.OfferID{o.ID}))
		default:
			r.launch(j, o)
		}
	}
	return nil
}

func (r *runner) launch(j *job, o offer.Offer) {
	task := offer.Task{
		ID:        offer.TaskID(j.name + "." + string(o.ID)),
		Resources: need,
		Command:   &offer.Command{Shell: true, Value: j.command},
		Lease:     lease,
	}
	j.Task, j.Slave = task.ID, o.SlaveID
	j.ready, j.launching = false, true
	r.save(j, func() error {
		j.launching = false
		offerRestNow := framework.Refuse(offer.NoFilter)
		return r.session.Accept([]offer.OfferID{o.ID}, []offer.Operation{offer.Launch(task)}, offerRestNow)
	})
}

func (r *runner) Status(_ context.Context, _ *framework.Session, st offer.Status) error {
	if r.loaded {
		r.apply(st)
	} else {
		r.early = append(r.early, st)
	}
	return framework.ErrHeld
}

func (r *runner) apply(st offer.Status) {
	name, _, _ := strings.Cut(string(st.TaskID), ".")
	j := r.named(name)
	running := st.Fate() == offer.Running
	switch {
	case j != nil && running && r.session.OnHold(): // it may be newer than the backup
		j.Task, j.Slave, j.ready = st.TaskID, st.SlaveID, false
	case j != nil && running && st.TaskID != j.Task && !j.once: // a copy that a restore forgot
		r.check(errors.Join(r.session.Kill(st.TaskID, st.SlaveID), r.session.Acknowledge(st)))
		return
	case j == nil || running || st.State == offer.Unreachable:
		r.check(r.session.Acknowledge(st))
		return
	case st.TaskID == j.Task:
		j.endAttempt(st.Fate())
		r.schedule(j)
		fmt.Fprintln(r.out, j.name, st.State)
	}
	// A repeated end is saved too, so that its acknowledgement cannot overtake the first commit.
	r.save(j, func() error { return errors.Join(r.session.Acknowledge(st), r.announce()) })
}

// reconcile asks about the stored attempts, until each has ended.
func (r *runner) reconcile(_ context.Context, s *framework.Session) error {
	s.After(30*time.Second, r.reconcile)
	for _, j := range r.jobs {
		if j.Task != "" && !j.launching {
			r.check(s.Reconcile(framework.TaskRef{Task: j.Task, Slave: j.Slave, Lease: lease}))
		}
	}
	return nil
}

// distrustBackup gives up the jobs that must not repeat, because they may have run after the backup.
func (r *runner) distrustBackup() {
	for i := range r.jobs {
		if j := &r.jobs[i]; j.once && j.Outcome == "" {
			j.Outcome = "may have run"
			r.save(j, r.announce)
		}
	}
}

// announce does nothing unless the cluster is on hold.
func (r *runner) announce() error {
	var starts []string
	for _, j := range r.jobs {
		if j.needsAttempt() {
			starts = append(starts, "job "+j.name)
		}
	}
	return r.session.AnnounceResume(starts, nil)
}

// save stores the job's record, and calls then once that is durable.
func (r *runner) save(j *job, then func() error) {
	value, _ := json.Marshal(j.record) // strings and numbers cannot fail
	r.store.Commit([]store.Change{{Key: j.name, Value: value}}, func(_ uint64, err error) {
		if err == nil {
			err = then()
		}
		r.check(err)
	})
}

// check ends the session if err is not nil. The next session starts from the store.
func (r *runner) check(err error) {
	if err != nil {
		r.session.After(0, func(context.Context, *framework.Session) error { return err })
	}
}

func (r *runner) named(name string) *job {
	return r.find(func(j job) bool { return j.name == name })
}

func (r *runner) find(match func(job) bool) *job {
	if i := slices.IndexFunc(r.jobs, match); i >= 0 {
		return &r.jobs[i]
	}
	return nil
}
