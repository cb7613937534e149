package queue

import (
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/offer"
)

// The entries are as the first release with owners and shares wrote them.
func TestPeriodic_OwnerFixture(t *testing.T) {
	p := newPlayer(t)
	p.store[sharePrefix+"a"] = []byte("128")
	p.store[periodicPrefix+"p"] = []byte(`{"Name":"p","Every":60000000000,"Task":{"Task":{"Name":"f",` +
		`"Resources":[{"name":"cpus","type":"SCALAR","scalar":{"value":1}}],"Function":"f"}},"Overlap":"replace",` +
		`"Last":1767225600000000000,"Unserved":[[0,1767225600000000000]],"Owner":{"Name":"ann","Groups":["a"]}}`)
	p.q = New(p.cfg)
	_, err := p.q.LoadOutline(p.now, Whole(p.entries()), 1, nil)
	require.NoError(t, err)
	require.Equal(t, 128, p.q.ledger.byRole["a"].mib)
	require.Equal(t, &Owner{Name: "ann", Groups: []string{"a"}}, p.q.schedules.byName.Values()[0].Owner)

	p.run("start")
	require.NotContains(t, p.store, sharePrefix+"a", "the role has no jobs")
}

func TestPeriodic_EachRunIsAuthorized(t *testing.T) {
	p := newPlayer(t)
	p.run("start\nset_periodic p every=1m overlap=replace owner=ann")
	require.Equal(t, "launch p-20260101T000100Z\n", p.run("takeover\npass for=70s"))

	p.verdict = Authorized{Err: errors.New("ann may not"), Denied: true}
	require.Empty(t, p.run("pass for=1m"), "nor is the last run replaced")
	require.Equal(t, "ann may not", p.q.schedules.troubled.List[0].Status.Error)

	p.verdict = Authorized{Err: errors.New("no master answers")}
	require.Empty(t, p.run("pass for=1m"))
	require.Equal(t, "no master answers", p.q.schedules.troubled.List[0].Status.Error)

	p.verdict = Authorized{}
	require.Equal(t, "kill p-20260101T000100Z\nlaunch p-20260101T000300Z\n", p.run("pass for=5s"))
}

func TestPeriodic_ARunMayCallWhatItsOwnerMayNow(t *testing.T) {
	w := newWorld(t)
	w.lead()
	p := &job.Periodic{Name: "p", Every: time.Minute, Task: function("", "flow", "")}
	p.Task.Headers = map[string]string{TenantHeader: "ann", FunctionsHeader: "flow pay"}
	w.must(Action{Admin: &Admin{Op: SetPeriodic, Periodic: p, Owner: &Owner{Name: "ann"}}})

	w.verdict.Headers = map[string]string{TenantHeader: "ann", FunctionsHeader: "flow"}
	w.pass(time.Minute)
	w.endAll(offer.Failed, suspension(t, calls("pay", 1)...))
	require.Contains(t, w.q.schedules.byName.Values()[0].Status.Error, `it calls "pay"`)
}
