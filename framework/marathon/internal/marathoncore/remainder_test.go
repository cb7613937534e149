package marathoncore

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	marathontypes "github.com/meros-project/meros/framework/marathon/core"
)

// shop has /web, which depends on /api and /auth, and the unrelated /mail.
const shop = `[{"id":"/api","cmd":%q},{"id":"/auth","cmd":%q},{"id":"/web","cmd":%q,"dependencies":["/api","/auth"]},
	{"id":"/mail","cmd":%q,"upgradeStrategy":{"rollbackAfterSeconds":300}}]`

// releaseShop forces the commands of /api, /auth, /web and /mail.
func (w *world) releaseShop(commands ...any) {
	require.Contains(w.t, w.request(marathontypes.Request{Do: marathontypes.PutAll, Force: true, Body: fmt.Appendf(nil, shop, commands...)}), "answer: done")
}

func shopWorld(t *testing.T) *world {
	w := privateWorld(t)
	w.releaseShop("v1", "v1", "v1", "v1")
	w.play("place; run api1 auth1 mail1; place; run web1")
	return w
}

// deploying lists the apps of each deployment, oldest first.
func (w *world) deploying() (all []string) {
	for _, d := range w.c.deployments {
		all = append(all, strings.Join(d.ids(), " "))
	}
	return all
}

func TestForce_AnUnrelatedAppDoesNotHoldUpAHotfix(t *testing.T) {
	for name, hotfix := range map[string]func(*world){
		"WholeFile": func(w *world) { w.releaseShop("v1", "v1", "hotfix", "broken") },
		"OneApp":    func(w *world) { w.force(`"cmd":"hotfix"`) },
	} {
		t.Run(name, func(t *testing.T) {
			w := shopWorld(t)
			w.releaseShop("v1", "v1", "v2", "broken")
			w.play("place; end mail2")
			hotfix(w)
			require.Equal(t, []string{"/mail", "/web"}, w.deploying())

			w.play("next-leader; run api1 auth1 mail1 web1")
			require.Equal(t, []string{"/mail", "/web"}, w.deploying())
			w.play("place; run " + w.staying("hotfix") + "; kill-done web1; pass 2m")
			require.Equal(t, []string{"/mail"}, w.deploying())
			require.Equal(t, []string{"deployment-stuck"}, w.problemCodes())

			w.play("pass 4m")
			require.Equal(t, "v1", w.c.latest("/mail").def.Cmd)
			require.Equal(t, "hotfix", w.c.latest("/web").def.Cmd, "the rollback leaves it alone")
		})
	}
}

func TestForce_ADependentStillWaitsForItsOtherDependency(t *testing.T) {
	w := shopWorld(t)
	w.releaseShop("v2", "broken", "v2", "v2")
	w.releaseShop("hotfix", "broken", "v2", "v2")
	require.Equal(t, []string{"/mail", "/api /auth /web"}, w.deploying())

	w.play("place; run api3; kill-done api1; pass 1m")
	require.Empty(t, w.staying("v2"))
}

func TestForce_TheRemainderHasOnlyUnfinishedApps(t *testing.T) {
	w := shopWorld(t)
	w.releaseShop("v2", "v2", "v2", "v2")
	w.play("place; run mail2; kill-done mail1")
	w.request(marathontypes.Request{Do: marathontypes.Put, ID: "/api", Force: true, Body: []byte(`{"cmd":"hotfix"}`)})
	require.Equal(t, []string{"/auth", "/api"}, w.deploying(), "/mail is done, and /web stays behind")
}

func TestForce_TheRemainderKeepsItsOrder(t *testing.T) {
	w := shopWorld(t)
	w.releaseShop("v2", "v1", "v2", "v2")
	w.request(marathontypes.Request{Do: marathontypes.Delete, ID: "/mail", Force: true})
	w.play("kill-done mail1; place")
	require.Equal(t, []string{"/api /web"}, w.deploying())
	require.Empty(t, w.staying("v2"))

	w.play("run api2; kill-done api1; place; run web2; kill-done web1")
	require.Empty(t, w.deploying())
}

func TestForce_DeletingADependencyReleasesNothing(t *testing.T) {
	w := shopWorld(t)
	w.releaseShop("broken", "v1", "v2", "v1")
	w.request(marathontypes.Request{Do: marathontypes.Delete, ID: "/api", Force: true})
	require.Equal(t, []string{"/api"}, w.deploying())
	require.Empty(t, w.staying("v2"))
}

func TestForce_TheRemaindersRollbackKeepsWhatTheHotfixNeeds(t *testing.T) {
	w := privateWorld(t)
	w.putApp(nil, "/mail", `"instances":1`)
	w.play("place; run mail1")
	w.releaseShop("v1", "v1", "v1", "broken")
	w.force(`"cmd":"hotfix"`)
	w.play("place; run api1 web1; pass 6m")

	require.Equal(t, "serve", w.c.latest("/mail").def.Cmd)
	require.NotNil(t, w.c.latest("/api").def)
	require.NotNil(t, w.c.latest("/auth").def)
}

func TestForce_TheRemainderKeepsItsOrderAfterAFailover(t *testing.T) {
	const (
		db  = `{"id":"/db","cmd":%[1]q}`
		api = `{"id":"/api","cmd":%[1]q,"dependencies":["/db"]}`
		web = `{"id":"/web","cmd":%[1]q,"dependencies":["/api"]}`
	)
	for name, first := range map[string]string{"Changed": db + "," + api, "Created": db} {
		t.Run(name, func(t *testing.T) {
			w := privateWorld(t)
			w.request(marathontypes.Request{Do: marathontypes.PutAll, Force: true, Body: fmt.Appendf(nil, "["+first+"]", "v1")})
			w.play("place; run db1; place; run api1")
			w.request(marathontypes.Request{Do: marathontypes.PutAll, Force: true, Body: fmt.Appendf(nil, "["+db+","+api+","+web+"]", "v2")})
			w.force(`"cmd":"hotfix"`)
			wanted := w.c.appOf("/api").want.at

			w.play("next-leader")
			require.Equal(t, []string{"/api /db", "/web"}, w.deploying())
			require.Equal(t, wanted, w.c.appOf("/api").want.at)
		})
	}
}

func TestForce_TheRemaindersRollbackKeepsOtherGroups(t *testing.T) {
	const root = `{"id":"/","apps":[{"id":"/db","cmd":"v1"},{"id":"/mail","cmd":%[1]q}],
		"groups":[{"id":"/shop","dependencies":[%[2]s],"apps":[{"id":"/shop/web","cmd":%[1]q}]}]}`
	w := privateWorld(t)
	w.request(marathontypes.Request{Do: marathontypes.PutGroup, ID: "/", Body: fmt.Appendf(nil, root, "v1", "")})
	w.play("place; run db1 mail1 shop_web1")
	w.request(marathontypes.Request{Do: marathontypes.PutGroup, ID: "/", Body: fmt.Appendf(nil, root, "v2", `"/db"`)})
	w.putApp(nil, "/shop/web", `"instances":1`)
	require.Equal(t, []string{"/mail", "/shop/web"}, w.deploying())

	w.play("cancel")
	require.Equal(t, "v1", w.c.latest("/mail").def.Cmd)
	require.Equal(t, []string{"/db"}, w.c.Group("/shop", 0, false).Dependencies)
}

func TestForce_NoRemainderAtTheLimitOfDeployments(t *testing.T) {
	w := shopWorld(t)
	w.c.cfg.MaxDeployments = 2
	w.releaseShop("v2", "v2", "v1", "v2")
	w.putApp(nil, "/mail", `"instances":1`)
	require.Equal(t, []string{"/api /auth", "/mail"}, w.deploying())
	require.Contains(t, w.putApp(nil, "/api", `"instances":1`), "answer: done")
	require.Equal(t, []string{"/mail", "/api"}, w.deploying())
}

func TestForce_NoRemainderIfTheCommitFails(t *testing.T) {
	w := shopWorld(t)
	w.releaseShop("v2", "v1", "v1", "v2")
	w.play("store broken")
	require.Contains(t, w.request(marathontypes.Request{Do: marathontypes.Put, ID: "/api", Force: true, Body: []byte(`{"cmd":"hotfix"}`)}), "answer 503")
	require.Equal(t, []string{"/api /mail"}, w.deploying())
}

func TestCancel_LeavesNoRemainder(t *testing.T) {
	for request, want := range map[string][]string{"cancel": {"/api /mail"}, "cancel force": nil} {
		w := shopWorld(t)
		w.releaseShop("v2", "v1", "v1", "v2")
		w.play("place; " + request)
		require.Equal(t, want, w.deploying())
	}
}
