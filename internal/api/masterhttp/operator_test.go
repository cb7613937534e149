package masterhttp_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/api/masterhttp"
	"github.com/meros-project/meros/internal/base/doubt"
	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/proto/mesosv1"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// asked sends a call and returns the answer on one line, after its status.
func asked(h http.Handler, body string, headers ...string) string {
	r := httptest.NewRequest("POST", masterhttp.OperatorPath, strings.NewReader(body))
	r.Header.Set("Content-Type", "application/json")
	for i := 0; i < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
	}
	w := httptest.NewRecorder()
	h.ServeHTTP(w, r)
	return fmt.Sprintln(w.Code, strings.TrimSpace(w.Body.String()))
}

// aBusyView is aView, and after it: a second framework whose executor has one task of two left, on a slave that drains; a slave that is away with a third
// task, one that has been offered, and a role with a quota.
func aBusyView(t *testing.T) *mastercore.View {
	c := aCluster(t)
	const both = "f-2"
	accept := func(host string, op offer.Operation) {
		for _, o := range c.step(mastercore.Tick{}) {
			if o.Hostname == host {
				require.Equal(t, offer.FrameworkID(both), o.FrameworkID)
				for i := range op.Tasks {
					op.Tasks[i].SlaveID = o.SlaveID
				}
				c.step(mastercore.Received{Conn: 4, Message: &message.Accept{Last: true, Offers: []offer.OfferID{o.ID}, Operations: []offer.Operation{op}}})
				return
			}
		}
		require.Fail(t, "nothing of "+host+" was offered")
	}
	c.step(mastercore.Received{Conn: 4, Message: &message.Subscribe{Nonce: offer.UUID{5}, Framework: offer.Framework{Name: "both", Roles: []string{"dev", "ops"},
		User: "nobody", Capabilities: offer.PartitionAware, FailoverTimeout: time.Hour}}})
	c.step(mastercore.Received{Conn: 3, Message: &message.SlaveRegister{Nonce: offer.UUID{4}, Slave: offer.Slave{Hostname: "away", Resources: resource.Must("cpus:1;mem:64")}}})
	task := offer.Task{ID: "lost", Name: "lost", Resources: resource.Must("cpus:1"), Command: &offer.Command{Value: "true", Shell: true}}
	accept("away", offer.Launch(task))
	c.step(mastercore.Disconnected{Conn: 3})
	later := c.now.Add(time.Hour)
	for range mastercore.DefaultPingMisses - 1 { // a slave's clock advances by one ping at a time
		c.now = c.now.Add(mastercore.DefaultPingInterval)
		c.step(mastercore.Received{Conn: 1, Message: &message.Pong{}})
		c.step(mastercore.Tick{})
	}
	c.step(mastercore.Received{Conn: 1, Message: &message.Pong{}})
	c.now = later
	c.step(mastercore.Tick{})

	c.step(mastercore.Received{Conn: 5, Message: &message.SlaveRegister{Nonce: offer.UUID{6}, Slave: offer.Slave{Hostname: "h2", Address: "10.0.0.2:5051", Version: "v1",
		Resources: resource.Must("cpus:2;mem:512;disk(dev):100"), Domain: offer.Domain{Region: "r", Zone: "z"}}}})
	a, b := task, task
	a.ID, b.ID = "a", "b"
	op := offer.LaunchGroup(a, b)
	op.Executor = &offer.Executor{ID: "e", Resources: resource.Must("mem:32"), Default: true}
	accept("h2", op)
	for _, uuid := range []offer.UUID{{7}, {8}} {
		st := &offer.Status{TaskID: "a", SlaveID: "s-3", State: offer.Running, UUID: uuid, Time: c.now, Source: offer.SourceExecutor}
		if uuid[0] == 8 {
			st.State = offer.Finished
		}
		c.step(mastercore.Received{Conn: 5, Message: &message.StatusUpdate{Framework: both, Latest: st.State, Status: st}})
		c.step(mastercore.Received{Conn: 4, Message: &message.Acknowledge{Slave: "s-3", Task: "a", UUID: uuid}})
	}
	c.step(mastercore.Called{Token: 2, Call: message.Operate{Verb: message.VerbDrain, Slave: "s-3", Drain: offer.Drain{MaxGrace: time.Minute}}})
	c.step(mastercore.Called{Token: 3, Call: message.Operate{Verb: message.VerbSetQuota, Role: "dev", Guarantee: resource.Quantities{{Name: "cpus", Amount: 1500}},
		Limit: resource.Quantities{{Name: "cpus", Amount: 4000}, {Name: "gpus", Amount: 0}}}})
	c.step(mastercore.Tick{})
	return c.core.View()
}

func TestOperatorsReadTheState(t *testing.T) {
	s := source(aBusyView(t))
	s.Address, s.Version = func() string { return "10.0.0.1:5050" }, "v1"
	h := masterhttp.New(s)
	datadriven.RunTest(t, "testdata/operator.txt", func(t *testing.T, d *datadriven.TestData) string {
		return asked(h, d.Input)
	})
}

func TestOperatorsGetTheMetricsOfMesos(t *testing.T) {
	require.Regexp(t, `^200 {"type":"GET_METRICS","get_metrics":{"metrics":\[.*{"name":"master/slaves_active","value":1}`, asked(masterhttp.New(source(aView(t))), `{"type":"GET_METRICS"}`))
}

func TestOperatorsCallsAreRefusedByName(t *testing.T) {
	s := source(aView(t))
	s.Address = func() string { return "10.0.0.1:5050" }
	h := masterhttp.New(s)
	for kind := range mesosv1.OperatorCall_Type_name {
		name := mesosv1.OperatorCall_Type(kind).String()
		if name == "SUBSCRIBE" { // whose answer does not end: see watch_test.go
			continue
		}
		unsupported := name == "UNKNOWN" || name == "GROW_VOLUME" || name == "SHRINK_VOLUME"
		require.Equal(t, unsupported, strings.HasPrefix(asked(h, `{"type":"`+name+`"}`), "501 "), name)
	}
	require.Contains(t, asked(h, `{"type":"DANCE"}`), "501 type UNKNOWN: is missing")
	for want, headers := range map[string][]string{
		`400 Content-Type "": must be`:           {"Content-Type", ""},
		`415 Content-Type "text/plain": must be`: {"Content-Type", "text/plain"},
		`406 Accept "text/html": must allow`:     {"Accept", "text/html"},
		`400 body: is not a call`:                {"Content-Type", "application/x-protobuf"},
	} {
		require.Contains(t, asked(h, `{"type":"GET_HEALTH"}`, headers...), want)
	}
	require.Equal(t, "413 body: has more than 65536 bytes\n", asked(h, strings.Repeat(" ", 1<<17)))
	r := httptest.NewRequest("GET", masterhttp.OperatorPath, nil)
	w := httptest.NewRecorder()
	h.ServeHTTP(w, r)
	require.Equal(t, http.StatusMethodNotAllowed, w.Code)

	for _, path := range []string{"/api/v1/", "/master/api/v1"} {
		r := httptest.NewRequest("POST", path, strings.NewReader("\x08\x0a")) // GET_AGENTS
		r.Header.Set("Content-Type", "application/x-protobuf")
		w := httptest.NewRecorder()
		h.ServeHTTP(w, r)
		require.Contains(t, w.Body.String(), `"hostname":"h1"`)
	}
}

func TestOperatorsHearWhatBecameOfTheirChanges(t *testing.T) {
	s := source(aView(t))
	var calls []message.Operate
	answers := map[string]error{}
	s.Operate = func(_ context.Context, call message.Operate) error {
		calls = append(calls, call)
		return answers[string(call.Slave)+call.Role]
	}
	refuse := func(reason offer.Reason) error { return fmt.Errorf("master: %w", offer.Refuse(reason, "no")) }
	h := masterhttp.New(s)
	const reserve = `{"type":"RESERVE_RESOURCES","reserve_resources":{"agent_id":{"value":"s"},"resources":[]}}`
	const gone = `{"type":"MARK_AGENT_GONE","mark_agent_gone":{"agent_id":{"value":"s"}}}`
	const drain = `{"type":"DRAIN_AGENT","drain_agent":{"agent_id":{"value":"s"}}}`
	for _, c := range []struct {
		body, want string
		says       error
	}{
		{reserve, "202 ", nil},
		{drain, "200 ", nil},
		{reserve, "409 no", refuse(offer.ReasonInsufficient)},
		{drain, "409 no", refuse(offer.ReasonSlaveGone)},
		{drain, "400 no", refuse(offer.ReasonUnknownID)},
		{gone, "404 no", refuse(offer.ReasonUnknownID)},
		{reserve, "400 no", refuse(offer.ReasonInvalidField)},
		{drain, "503 no", refuse(offer.ReasonLimitReached)},
		{reserve, "503 deposed; the outcome is unknown", doubt.Mark(offer.Refuse(offer.ReasonNotLeader, "deposed; the outcome is unknown"))},
		{drain, "503 the outcome is unknown", errors.New("the outcome is unknown")},
	} {
		calls, answers["s"] = nil, c.says
		require.Equal(t, c.want+"\n", asked(h, c.body))
		require.Len(t, calls, 1)
	}
	calls = nil
	require.Equal(t, "400 drain_agent: is missing\n", asked(h, `{"type":"DRAIN_AGENT"}`))
	require.Empty(t, calls)
	answers["b"] = refuse(offer.ReasonLimitReached)
	require.Equal(t, "503 no; the first 1 of 3 changes were made\n",
		asked(h, `{"type":"UPDATE_WEIGHTS","update_weights":{"weight_infos":[{"role":"a","weight":1},{"role":"b","weight":2},{"role":"c","weight":3}]}}`))
	require.Len(t, calls, 2)

	answers["s"] = refuse(offer.ReasonNotLeader)
	leading := true
	s.Leading = func() bool { defer func() { leading = false }(); return leading } // it is deposed just then
	require.Equal(t, "307 \n", asked(masterhttp.New(s), drain))
}

func TestOperatorsAreSentToTheLeader(t *testing.T) {
	r := httptest.NewRequest("POST", masterhttp.OperatorPath, strings.NewReader(`{"type":"GET_HEALTH"}`))
	w := httptest.NewRecorder()
	masterhttp.New(source(nil)).ServeHTTP(w, r)
	require.Equal(t, http.StatusTemporaryRedirect, w.Code)
	require.Equal(t, "http://m2:5050"+masterhttp.OperatorPath, w.Header().Get("Location"))
}
