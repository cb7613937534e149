//go:build integration

package slips

import (
	"errors"
	"fmt"
	"net/url"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/chronos"
	"github.com/meros-project/meros/framework/marathon"
	"github.com/meros-project/meros/framework/marathon/spec"
)

// An operation is one request in the form of each way in. Client is nil if it has no such method.
type operation struct {
	prefix, line, id string // the line has $ID
	method, client   goCall
}

type goCall func(p *product, r *replica, id string) error

func callMarathon(q marathon.Request) goCall {
	return func(p *product, r *replica, id string) error {
		q.ID, q.Force = id, true
		return errorOf(r.marathon.Call(p.ctx(), q))
	}
}

func callChronos(method func(*chronos.Chronos, string, func(error))) goCall {
	return func(p *product, r *replica, id string) error {
		return p.await(func(done func(error)) { method(r.chronos, id, done) })
	}
}

func errorOf[T any](_ T, err error) error { return err }

func (r *replica) apps() *marathon.Client { return marathon.NewClient(r.masters, "marathon") }
func (r *replica) jobs() *chronos.Client  { return chronos.NewClient(r.masters, "chronos") }

func newApp(id string, instances int) *spec.App {
	app := spec.NewApp(id)
	app.Cmd, app.Instances = "serve", instances
	return app
}

func nightly(name string) chronos.Job {
	j := chronos.NewJob(name, "serve")
	j.Schedule = "15 4 * * *"
	return j
}

func runOperation(arguments string) operation {
	return operation{cron, "PUT /v1/scheduler/job/$ID?arguments=" + arguments, "report",
		callChronos(func(c *chronos.Chronos, id string, done func(error)) { c.RunNow(id, arguments, done) }),
		func(p *product, r *replica, id string) error { return r.jobs().RunNow(p.ctx(), id, arguments) }}
}

const (
	idleApp = `{"cmd":"serve","instances":0}`
	addJob  = `POST /v1/scheduler/iso8601 {"name":"$ID","command":"serve","schedule":"15 4 * * *"}`
)

// Those that add come last, so that the restart meets what they have stored.
var operations = []operation{
	{apps, `PATCH /v2/apps/$ID?force=true {"instances":1}`, "/shop/web", callMarathon(marathon.Request{Do: marathon.Patch, Body: []byte(`{"instances":1}`)}),
		func(p *product, r *replica, id string) error { return errorOf(r.apps().Scale(p.ctx(), id, 1, true)) }},
	{apps, `PATCH /v2/apps/$ID {"cmd":"other"}`, "/shop/web", callMarathon(marathon.Request{Do: marathon.Patch, Body: []byte(`{"cmd":"other"}`)}),
		func(p *product, r *replica, id string) error {
			return errorOf(r.apps().Update(p.ctx(), id, func(app *spec.App) error {
				app.Cmd = "other"
				return nil
			}))
		}},
	{apps, "POST /v2/apps/$ID/restart?force=true", "/shop/web", callMarathon(marathon.Request{Do: marathon.Restart}),
		func(p *product, r *replica, id string) error { return errorOf(r.apps().Restart(p.ctx(), id, true)) }},
	{apps, "DELETE /v2/apps/$ID", "/shop/web", callMarathon(marathon.Request{Do: marathon.Delete}),
		func(p *product, r *replica, id string) error { return errorOf(r.apps().Delete(p.ctx(), id)) }},
	{apps, "DELETE /v2/apps/$ID/tasks?scale=true&wipe=true", "/shop/web", callMarathon(marathon.Request{Do: marathon.KillInstances, Scale: true, Wipe: true}), nil},
	{apps, "DELETE /v2/groups/$ID?force=true", "/shop/test", callMarathon(marathon.Request{Do: marathon.DeleteGroup}), nil},
	{apps, `PUT /v2/groups/$ID {"apps":[]}`, "/teams/new", callMarathon(marathon.Request{Do: marathon.PutGroup, Body: []byte(`{"apps":[]}`)}), nil},
	{apps, "PUT /v2/apps/$ID " + idleApp, "/notebooks/ann", callMarathon(marathon.Request{Do: marathon.Put, Body: []byte(idleApp)}),
		func(p *product, r *replica, id string) error {
			return errorOf(r.apps().Put(p.ctx(), newApp(id, 0), true))
		}},

	runOperation(strings.Repeat("a", 4096)),
	runOperation(strings.Repeat("a", 4097)),
	{cron, "PUT /v1/scheduler/job/success/$ID", "report", callChronos((*chronos.Chronos).MarkSuccess), nil},
	{cron, "DELETE /v1/scheduler/task/kill/$ID", "report", callChronos((*chronos.Chronos).KillTasks), nil},
	{cron, `PATCH /v1/scheduler/job/$ID {"disabled":true}`, "report", nil,
		func(p *product, r *replica, id string) error { return r.jobs().PauseJob(p.ctx(), id) }},
	{cron, `PATCH /v1/scheduler/job/$ID {"disabled":false}`, "report", nil,
		func(p *product, r *replica, id string) error { return r.jobs().ResumeJob(p.ctx(), id) }},
	{cron, "DELETE /v1/scheduler/job/$ID", "report", callChronos((*chronos.Chronos).DeleteJob),
		func(p *product, r *replica, id string) error { return r.jobs().DeleteJob(p.ctx(), id) }},
	{cron, addJob, "new", callChronos(func(c *chronos.Chronos, id string, done func(error)) { c.AddJob(nightly(id), done) }),
		func(p *product, r *replica, id string) error { return r.jobs().AddJob(p.ctx(), nightly(id)) }},
}

// idSlips returns the IDs on which all ways agree, and those that a URL would clean up or reroute, which
// Go must refuse.
func idSlips(id string) (plain, ambiguous []string) {
	dir, name := path.Split(id)
	plain = []string{strings.TrimPrefix(id, "/"), id, dir + misspelt(name), id + "@example.com", id + "\n", id + strings.Repeat("x", 600)}
	ambiguous = []string{"", dir, id + "/", dir + "/" + name, id + "/..", dir + ".", dir + "x/../" + name}
	return plain, ambiguous
}

// A way is nil for an operation that it lacks.
type way func(operation) goCall

func overHTTP(o operation) goCall {
	return func(p *product, _ *replica, id string) error {
		escaped := (&url.URL{Path: strings.TrimPrefix(id, "/")}).EscapedPath()
		if status, body := p.send(o.prefix, parseRequest(strings.Replace(o.line, "$ID", escaped, 1))); status >= 300 {
			return errors.New(body)
		}
		return nil
	}
}

func TestGoCalls_AgreeWithHTTPAndOutlastARestart(t *testing.T) {
	expected := playOperations(t, overHTTP, true, false)
	ways := map[string]way{"method": func(o operation) goCall { return o.method }, "client": func(o operation) goCall { return o.client }}
	for name, w := range ways {
		for role, onLeader := range map[string]bool{"leader": true, "standby": false} {
			t.Run(name+" on a "+role, func(t *testing.T) {
				for request, got := range playOperations(t, w, onLeader, true) {
					want, sentOverHTTP := expected[request]
					leaderOnly := name == "method" && strings.Contains(request, "/v2/")
					if !sentOverHTTP || leaderOnly && !onLeader {
						want = describeOutcome(false, nil)
					}
					assert.Equal(t, want, got, "%.60s ... %s", request, request[max(0, len(request)-40):])
				}
			})
		}
	}
}

func describeOutcome(accepted bool, changed []string) string {
	return fmt.Sprintf("accepted: %v, changes: %q", accepted, changed)
}

func playOperations(t *testing.T, w way, onLeader, withAmbiguous bool) map[string]string {
	outcomes := map[string]string{}
	withProduct(t, func(t *testing.T, p *product) {
		refill := func() map[string]string {
			p.must(apps, "PUT /v2/apps/shop/web?force=true "+idleApp, "PUT /v2/apps/shop/test/db?force=true "+idleApp)
			p.must(cron, strings.Replace(addJob, "$ID", "report", 1))
			return p.observe()
		}
		before := refill()
		for _, o := range slices.DeleteFunc(slices.Clone(operations), func(o operation) bool { return w(o) == nil }) {
			ids, ambiguous := idSlips(o.id)
			if withAmbiguous {
				ids = append(ids, ambiguous...)
			}
			for _, id := range slices.Compact(ids) {
				err := w(o)(p, p.find(o.prefix, onLeader), id)
				changed := changes(before, p.observe())
				outcomes[fmt.Sprintf("%s with %q", o.line, id)] = describeOutcome(err == nil, changed)
				if len(changed) > 0 {
					before = refill()
				}
			}
		}

		p.restart()
		assert.Empty(t, changes(before, p.observe()), "by the restart")
	})
	return outcomes
}

// Only Marathon's own methods create such apps. Once they exist, no way takes them for another.
func TestGoCalls_UnusualIDs(t *testing.T) {
	withProduct(t, func(t *testing.T, p *product) {
		reachable, routed := []string{"/my_app", "/web#2", "/web?force=true", "/We b"}, []string{"/x/tasks", "/x/restart", "/x/versions", "/x/*"}
		p.must(apps, "PUT /v2/apps/web "+idleApp)
		for _, id := range slices.Concat(reachable, routed) {
			require.ErrorContains(t, errorOf(p.replicas[0].apps().Put(p.ctx(), newApp(id, 0), false)), "/id")
			result, err := p.find(apps, true).marathon.Call(p.ctx(), marathon.Request{Do: marathon.Put, ID: id, Body: []byte(idleApp)})
			require.NoError(t, err)
			require.Contains(t, fmt.Sprint(result.Warnings), "the REST API would refuse it")
		}
		p.restart()

		c := p.replicas[0].apps()
		for _, id := range routed {
			assert.ErrorContains(t, errorOf(c.Delete(p.ctx(), id)), "none of the names")
		}
		for _, id := range reachable {
			before := p.observe()
			result, err := c.Delete(p.ctx(), id)
			require.NoError(t, err)
			assert.NoError(t, c.Wait(p.ctx(), result))
			assert.Equal(t, []string{"removes " + apps + "/v2/apps " + id}, changes(before, p.observe()))
		}
		_, found := p.find(apps, true).marathon.App("web")
		assert.True(t, found)
	})
}

func TestGoCalls_EachReplicaAddsItsJobs(t *testing.T) {
	withProduct(t, func(t *testing.T, p *product) {
		answers := make(chan error, 100)
		child, once := chronos.NewJob("child", "serve"), chronos.NewJob("once", "serve")
		child.Parents, once.Concurrent = []string{"leader"}, true
		p.atStart = func(c *chronos.Chronos) {
			for _, j := range []chronos.Job{nightly("leader"), child, once} {
				c.AddJob(j, func(err error) { answers <- err })
			}
		}
		p.restart()
		assert.Len(t, answers, 9)
		for range len(answers) {
			assert.NoError(t, <-answers)
		}

		assert.Equal(t, []int{200, 200, 200}, p.statuses(cron+"/v1/scheduler/job/leader"), "the name is no route")

		jobs := p.find(cron, false).jobs()
		rows, err := jobs.History(p.ctx(), "once")
		require.NoError(t, err)
		assert.Len(t, rows, 1)

		require.NoError(t, jobs.DeleteJob(p.ctx(), "child"))
		p.find(cron, true).stop()
		left, err := jobs.Jobs(p.ctx())
		require.NoError(t, err)
		assert.Len(t, left, 2, "the deleted job stays away")
	})
}
