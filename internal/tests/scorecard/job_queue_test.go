package scorecard

import (
	"cmp"
	"regexp"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/offer"
)

// A jobQueue is a durable launcher, as the batch queue is one. A unit's key is its job's ID.
type jobQueue struct {
	w        *jobWorld
	roles    []string
	launcher *launcher.Launcher // of the present process
}

var attemptSuffix = regexp.MustCompile(`\.\d+$`)

func (w *jobWorld) newQueue(roles ...string) *jobQueue {
	q := &jobQueue{w: w, roles: roles}
	q.replaceLauncher()
	return q
}

func (q *jobQueue) replaceLauncher() {
	l, err := launcher.New(launcher.Config{Store: store.InCluster(), Core: core.Config{Roles: q.roles}})
	require.NoError(q.w.t, err)
	q.launcher = l
}

// start starts the queue's framework, and makes it the world's driver.
func (q *jobQueue) start() {
	w := q.w
	f := w.Start(framework.Config{Name: "jobs", Roles: q.roles, StandBy: true, Capabilities: offer.PartitionAware | offer.KillingState}, q.launcher)

	w.processes = f.Processes
	w.keyOf = func(t *offer.Task) string { return attemptSuffix.ReplaceAllString(string(t.ID), "") }
	w.collectResults = q.collectResults
	w.killFramework = func(d time.Duration) {
		f.Kill()
		w.After(d, func() {
			q.replaceLauncher()
			f.Restart(q.launcher)
		})
	}
}

func (q *jobQueue) send(request launcher.Request) (result launcher.Result, err error) {
	answered := false
	q.launcher.Send(request, func(r launcher.Result, e error) {
		result, err = r, e
		answered = true
	})
	q.w.Until(time.Minute, func() bool { return answered })
	return result, err
}

func (q *jobQueue) collectResults() {
	for _, u := range q.w.units {
		r, err := q.send(launcher.Request{Lookup: cmp.Or(u.job, u.key)})
		switch {
		case err == nil && r.Done:
			u.accepted = r.Err() == nil || u.exit == exitBadInput && r.Exit != nil && *r.Exit == u.exit
			if !u.accepted {
				u.givenUp = r.Ended
			}
		case err != nil && len(u.after) > 0: // a step that its workflow never added
			u.givenUp = u.after[0].givenUp
		}

		if u.workflow == "" || u.accepted {
			continue
		}
		if r, err := q.send(launcher.Request{Lookup: u.workflow}); err == nil && r.Done {
			u.givenUp = cmp.Or(u.givenUp, r.Ended)
		}
	}
}

// submit starts a queue, and returns when it has stored the request.
func (w *jobWorld) submit(request launcher.Request, roles ...string) {
	q := w.newQueue(roles...)
	q.start()
	_, err := q.send(request)
	require.NoError(w.t, err)
}

// submitBatch is submit for a queue that runs in the leading master.
func (w *jobWorld) submitBatch(request launcher.Request, roles ...string) {
	w.inMaster = true
	w.submit(request, roles...)
}

// callAhead makes a blocking call of a launcher that has not started yet. Once it has, the simulator
// takes no call from another goroutine.
func (w *jobWorld) callAhead(call func() error) {
	go func() { assert.NoError(w.t, call()) }()
	synctest.Wait()
}

// commandTask returns a job of one cpu that is due when the day begins. A limit of 0 means none.
func (w *jobWorld) commandTask(id string, retry *launcher.Retry, limit time.Duration) launcher.Task {
	t := offer.Task{ID: offer.TaskID(id), Name: id, MaxCompletion: limit, Resources: cpusOf(1), Command: &offer.Command{Value: id}}
	return launcher.Task{Task: t, Retry: retry, Start: w.begin}
}
