package marathoncore

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	marathontypes "github.com/meros-project/meros/framework/marathon/core"
	"github.com/meros-project/meros/offer"
)

func (w *world) release(api, web string, force bool) string {
	const apps = `[{"id":"/api","cmd":%q},{"id":"/web","cmd":%q,"dependencies":["/api"]},{"id":"/db","cmd":"v1"}]`
	return w.request(marathontypes.Request{Do: marathontypes.PutAll, Force: force, Body: fmt.Appendf(nil, apps, api, web)})
}

// stuckRelease has /web wait for its upgrade behind a broken /api.
func stuckRelease(t *testing.T) *world {
	w := privateWorld(t)
	w.release("v1", "v1", false)
	w.play("place; run api1 db1; place; run web1")
	w.release("broken", "v2", false)
	w.play("place; end api2")
	return w
}

func TestForce_FinishesWhatItCancels(t *testing.T) {
	w := stuckRelease(t)
	require.Contains(t, w.release("v2", "v2", false), "answer 409")
	w.release("v2", "v2", true)
	require.Equal(t, []string{"/api", "/web"}, w.c.deployments[0].ids())
	w.play("pass 5s")
	require.Empty(t, w.staying("v2"), "it waits for /api")
	require.Empty(t, w.problemCodes())

	w.play("place; next-leader; run api1 db1 web1 api3; kill-done api1; place; run web2; kill-done web1")
	require.Equal(t, "web2", w.staying("v2"))
	require.Empty(t, w.c.deployments)
}

func TestForce_TheSameRequestChangesNothing(t *testing.T) {
	w := stuckRelease(t)
	stuck := w.c.deployments[0]
	for _, force := range []bool{false, true} {
		require.Equal(t, "answer: done\n", w.release("broken", "v2", force))
		require.Equal(t, []*deployment{stuck}, w.c.deployments)
	}
}

func TestForce_ReportsAnAppThatItLeavesBehind(t *testing.T) {
	w := stuckRelease(t)
	w.request(marathontypes.Request{Do: marathontypes.Put, ID: "/api", Force: true, Body: []byte(`{"cmd":"v2"}`)})
	w.play("place; run api3; kill-done api1; pass 5s")
	require.Equal(t, "web1", w.staying("v1"))
	require.Equal(t, []string{"service-outdated"}, w.problemCodes())
	require.Contains(t, w.c.problems[0].Advice, "meros apps restart /web")
	require.Contains(t, w.c.problems[0].Advice, "meros apps rollback /web", "its new version may be broken too")

	w.play("restart /web; place; run web2; kill-done web1; pass 5s")
	require.Empty(t, w.problemCodes())
}

func TestForce_ReportsAPodThatItLeavesBehind(t *testing.T) {
	w := privateWorld(t)
	w.forcePod("v1", 1)
	w.play("place; run web1/c")
	w.forcePod("v2", 1)
	w.play("cancel force; pass 5s")
	require.Equal(t, []string{"service-outdated"}, w.problemCodes())
	require.Contains(t, w.c.problems[0].Advice, "meros apply FILE")

	w.forcePod("v2", 1)
	w.play("place; run web3/c; kill-done web1/c; pass 5s")
	require.Empty(t, w.problemCodes())
}

// A new leader has seen no failure, only new instances in their grace period.
func TestStuckDeployment_SeverityAfterAFailover(t *testing.T) {
	for minimum, critical := range map[string]bool{"1": true, "0": false} {
		w := servingWorld(t, `,"upgradeStrategy":{"minimumHealthCapacity":`+minimum+`}`)
		w.force(`"cmd":"bad","healthChecks":[{"path":"/"}]`)
		w.play("place; run web3 web4; end web1 web2; next-leader; run web3 web4; pass 5s; ill web3 web4; pass 35s")
		require.Equal(t, []string{"service-unavailable"}, w.problemCodes())
		require.Equal(t, critical, w.c.problems[0].Severity == offer.SeverityCritical, "minimum %s", minimum)
	}
}

func TestStuckDeployment_NamesTheReadinessCheck(t *testing.T) {
	w := servingWorld(t, "")
	w.force(`"portDefinitions":[{"name":"http-api"}],"readinessChecks":[{"name":"warm","path":"/ready?key=secret"}]`)
	w.play("place; run web3; ill web3; pass 62s")
	const named = `its readiness check "warm" (/ready) has not passed`
	require.Equal(t, []string{"deployment-stuck"}, w.problemCodes())
	require.Contains(t, w.c.problems[0].Message, named)

	w.play("end web4; pass 5s")
	require.Contains(t, w.c.problems[0].Message, named, "another error does not hide it")
}

func TestStuckDeployments_BlockNoOtherApp(t *testing.T) {
	w := servingWorld(t, "")
	for n := range 100 {
		w.putApp(nil, fmt.Sprint("/stuck", n), `"instances":1`)
	}
	w.force(`"instances":3`)
}

// The instance is back from a cut, and its health check has not answered yet.
func TestUpgrade_KeepsAnInstanceThatHasJustReturned(t *testing.T) {
	w := servingWorld(t, `,"healthChecks":[{"path":"/"}]`)
	w.play("well web1 web2; lose web1; pass 1s; run web1")
	w.force(`"cmd":"new"`)
	require.Equal(t, "web1 web2", w.staying("good"))
}
