package browser

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/testenv"
)

// Scale and Roll back deploy no release that the operator did not ask for.
func TestReleases(t *testing.T) {
	testenv.Programs(t, "chromium")
	w, browser := startWorld(t), startBrowser(t)
	step := func(name string, run func(*testing.T, *tab)) {
		t.Run(name, func(t *testing.T) {
			p := newTab(t, browser)
			p.allow("status of 409")
			run(t, p)
		})
	}
	url := func(page string) string { return w.url((w.Leader()+1)%3, page) }

	step("ScaleKeepsAReleaseHeldBack", func(t *testing.T, p *tab) {
		release := func(api, web string) {
			dependent := strings.Replace(appJSON("/h/web", web, 4), "{", `{"dependencies": ["/h/api"], `, 1)
			w.submit(t, "PUT", "/marathon/v2/apps", "["+appJSON("/h/api", api, 1)+","+dependent+"]")
		}
		release(serves, serves)
		w.awaitApp(t, "/h/web", serves, 4)
		old := w.app(t, "/h/web").Tasks
		awaitOld := func(n int) {
			testenv.Eventually(t, fmt.Sprint("the scaling to ", n), func() bool {
				a := w.app(t, "/h/web")
				return len(a.Tasks) == n && len(a.Deployments) == 0
			})
			require.Subset(t, old, w.app(t, "/h/web").Tasks)
		}

		release(crashes, "exec sleep 3601")
		p.open(url("service?id=/h/web"))
		p.scale(3)
		p.see("dialog[open]", "has a deployment in progress", "waits for a dependency is not released")
		p.submit("Scaling /h/web")
		awaitOld(3)

		p.open(url("service?id=/h/api"))
		p.click("#rollback", "")
		p.see("dialog[open]", "as now")
		p.submit("Rolling /h/api back")
		w.awaitApp(t, "/h/api", serves, 1)

		p.open(url("service?id=/h/web"))
		p.see("#troubles", "service-outdated")
		p.scale(2)
		awaitOld(2)
		p.see("#instances", "2 of 2 running", "version from")
	})

	step("LastGoodIsNotTheRejectedRelease", func(t *testing.T, p *tab) {
		dir := sharedDir(t)
		broken, slow := filepath.Join(dir, "broken"), filepath.Join(dir, "slow")
		// An instance that starts once the file slow exists stays in its grace period.
		start := "[ -e " + slow + " ] || touch ready; "
		const check = `{"healthChecks": [{"protocol": "COMMAND", "command": {"value": "test -e ready"}, "delaySeconds": 0,
			"gracePeriodSeconds": 3600, "intervalSeconds": 3, "timeoutSeconds": 2, "maxConsecutiveFailures": 0}], `
		first, second, rejected := start+"exec sleep 3601", start+"exec sleep 3602", start+untilExists(broken)+"; exit 7"
		for _, cmd := range []string{first, second, rejected} {
			w.submit(t, "PUT", "/marathon/v2/apps/shop", strings.Replace(appJSON("/shop", cmd, 1), "{", check, 1))
			w.awaitApp(t, "/shop", cmd, 1)
		}
		require.NoError(t, os.WriteFile(broken, nil, 0o644))

		p.open(url("service?id=/shop"))
		p.click("#rollback", "")
		p.see("dialog[open]", `3602"`)
		p.submit("Rolling /shop back")
		w.awaitApp(t, "/shop", second, 1)

		require.NoError(t, os.WriteFile(slow, nil, 0o644))
		p.scale(2)
		p.see("#versions", "Scaled from 1 to 2")
		testenv.Eventually(t, "the second instance", func() bool { return len(w.app(t, "/shop").Tasks) == 2 })
		p.click("#rollback", "")
		p.see("dialog[open]", "Marathon deploys the definition")
		require.Contains(t, p.text("dialog[open]"), `3601"`)
		require.NotContains(t, p.text("dialog[open]"), "exit 7")
	})
}
