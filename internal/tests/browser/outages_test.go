package browser

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-rod/rod/lib/proto"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
)

// download presses Download, and returns the file that the browser has saved under a name. Unless
// message is empty, it also waits for that.
func (p *tab) download(name, message string) string {
	p.t.Helper()
	dir, browser := p.t.TempDir(), p.page.Browser()
	require.NoError(p.t, proto.BrowserSetDownloadBehavior{Behavior: proto.BrowserSetDownloadBehaviorBehaviorAllow,
		BrowserContextID: browser.BrowserContextID, DownloadPath: dir}.Call(browser))
	p.clickAndHear("#download", message)

	var content []byte
	testenv.Eventually(p.t, "the download of "+name, func() bool {
		content, _ = os.ReadFile(filepath.Join(dir, name))
		return len(content) > 0
	})
	return string(content)
}

// openTask goes to a task's page from the list.
func (p *tab) openTask(id string) {
	p.t.Helper()
	p.click("nav a", "Tasks")
	p.click("main td > a", id)
	p.see("h1", id)
}

// The console while parts of the cluster fail. Each step leaves the cluster whole.
func TestOutages(t *testing.T) {
	testenv.Programs(t, "chromium")
	w := startWorld(t, func(cfg *meros.Config) {
		cfg.Master.ReregisterTimeout = 10 * time.Second
		cfg.Slave.OutputBytes, cfg.Slave.OutputFiles = 1<<20, 3
	})
	browser := startBrowser(t)
	step := func(name string, run func(*testing.T, *tab)) {
		t.Run(name, func(t *testing.T) {
			p := newTab(t, browser)
			p.allow("net::ERR_", "status of 40", "status of 50")
			run(t, p)
		})
	}
	// loseQuorum stops all masters but one, and returns what starts them again.
	loseQuorum := func(survivor int) (restore func()) {
		w.Kill((survivor + 1) % 3)
		w.Kill((survivor + 2) % 3)
		return sync.OnceFunc(func() {
			w.Restart((survivor + 1) % 3)
			w.Restart((survivor + 2) % 3)
		})
	}

	const lines = 400_000 // fill three files
	var numbers strings.Builder
	for i := range lines {
		fmt.Fprintln(&numbers, i+1)
	}
	small := "cpus:0.1;mem:32"
	tasks := w.launcher(t, "printer", "web")
	require.NoError(t, tasks.Submit(onHost("node3", shell("counter", small, fmt.Sprint("seq ", lines, "; ", serves), 0)),
		onHost("node3", shell("flood", small, "seq 1000000; truncate -s 65M big; "+serves, 0))))
	w.submit(t, "POST", "/marathon/v2/apps", appJSON("/web", serves, 1))
	w.awaitApp(t, "/web", serves, 1)

	step("DownloadHasAllParts", func(t *testing.T, p *tab) {
		p.open(w.url((w.Leader()+1)%3, ""))
		p.openTask("counter")
		p.see(".log", fmt.Sprintln(lines))
		whole := p.download("stdout", "")
		require.True(t, whole == numbers.String(), "%d of %d bytes", len(whole), numbers.Len())

		p.click(".tabs a", "Files")
		p.click(`tr[data-key="stdout"] a`, "")
		p.see("#output .crumbs", "stdout")
		require.LessOrEqual(t, len(p.download("stdout", "")), 1<<20, "the list of files has each part")

		p.openTask("flood")
		p.see(".log", "1000000\n")
		require.True(t, strings.HasSuffix(p.download("stdout", "Some output is missing"), "\n1000000\n"))
		p.click(".tabs a", "Files")
		p.click(`tr[data-key="big"] a`, "")
		p.see("#output .crumbs", "big")
		require.Equal(t, 65<<20, len(p.download("big", "")))
	})

	step("DownloadFails", func(t *testing.T, p *tab) {
		p.open(w.url(w.Leader(), "task?id=counter&tab=files&file=absent&framework="+string(tasks.Session().ID())))
		p.clickAndHear("#download", `The slave has no file "absent"`)
		p.requireNoReload()
	})

	step("MarathonHangs", func(t *testing.T, p *tab) {
		var hangs atomic.Bool
		proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: w.Node(3).Addr(), Path: "/service/marathon"})
		front := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if hangs.Load() {
				<-r.Context().Done()
				return
			}
			r.Header = http.Header{"Content-Type": {"application/json"}} // the caller is the test, on loopback
			proxy.ServeHTTP(w, r)
		}))
		defer front.Close()
		defer front.CloseClientConnections()
		id := w.announce(t, "marathon-2", front.URL)

		p.open(w.url(w.Leader(), "service?id=/web&framework="+string(id)))
		p.click("main button", "Scale")
		p.eval(`() => { document.getElementById("confirm-value").value = 2 }`)
		hangs.Store(true)
		p.click("dialog[open] button.primary", "")
		p.see("#confirm-error", "marathon-2 does not answer")
		p.see("main", "marathon-2 does not answer")
		require.False(t, p.has("main button"))
		require.Equal(t, 1, w.app(t, "/web").Instances)

		other := newTab(t, browser)
		other.open(w.url(w.Leader(), "slaves"))
		other.see("#live", "Live")

		hangs.Store(false)
		p.see("#instances", "1 of 1 running")
		p.submit("Scaling /web to 2")
		p.see("#instances", "2 of 2 running")
		p.requireNoReload()
	})

	step("ActionDuringAFailover", func(t *testing.T, p *tab) {
		require.NoError(t, tasks.Submit(onHost("node3", shell("victim", small, serves, 0))))
		follower := (w.Leader() + 1) % 3
		p.open(w.url(follower, ""))
		p.openTask("victim")
		p.see("h1", "Running")
		p.click("main button", "Kill")

		restore := loseQuorum(follower)
		defer restore()
		p.see("#live", "Not live")
		p.click("dialog[open] button.primary", "")
		p.see("#confirm-error", "master")
		restore()

		p.see("#live", "Live")
		p.see("h1", "Running") // the refused action is not made up
		p.submit("being killed")
		p.see("h1", "Killed")
		p.requireNoReload()
	})

	// The cookie is for localhost, and the other masters are at 127.0.0.1.
	step("DownloadAndSignOutAtAnotherHost", func(t *testing.T, p *tab) {
		link, err := url.Parse(w.signInLink(t, "otto", access.GroupOperator))
		require.NoError(t, err)
		old := w.Leader()
		link.Host = strings.Replace(w.Masters()[old], "127.0.0.1", "localhost", 1)
		p.open(link.String())
		token := p.eval(`() => document.querySelector("meta[name=session]").content`)
		p.openTask("counter")
		w.Kill(old)
		defer w.Restart(old)
		p.openTask("flood")
		p.see(".log", "1000000\n")

		p.download("stdout", "")
		p.requireNoReload()
		w.mu.Lock()
		records := slices.Clone(w.records)
		w.mu.Unlock()
		require.True(t, slices.ContainsFunc(records, func(r access.Record) bool {
			return r.Principal == "otto" && strings.Contains(r.Request, "/ui/download")
		}), "the download was not otto's")

		p.click("#signout", "")
		testenv.Eventually(t, "the session's end", func() bool {
			r, err := http.NewRequest(http.MethodGet, w.url(w.Leader(), ""), nil)
			require.NoError(t, err)
			r.Header.Set("Authorization", "Bearer "+token)
			answer, err := http.DefaultClient.Do(r)
			require.NoError(t, err)
			defer answer.Body.Close()
			return answer.StatusCode == http.StatusUnauthorized
		})
	})

	step("SessionEnds", func(t *testing.T, p *tab) {
		link, err := url.Parse(w.signInLink(t, "otto", access.GroupOperator))
		require.NoError(t, err)
		console := w.Node(w.Leader()).Handler()
		host := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.Header.Get("Cookie") == "" {
				r.RemoteAddr = "192.0.2.1:1" // a caller on loopback would not be anonymous
			}
			console.ServeHTTP(w, r)
		}))
		defer host.Close()
		defer host.CloseClientConnections()
		p.open(link.String())
		p.open(host.URL + "/ui/slaves")
		p.see(".side", "Signed in as otto")
		p.see("#live", "Live")

		require.NoError(t, p.page.Browser().SetCookies(nil)) // as when the cookie expires
		host.CloseClientConnections()
		p.eval(`() => document.querySelector("meta[name=session]")?.remove()`)
		p.see("h1", "Sign in")
	})

	step("SignOutWithoutALeader", func(t *testing.T, p *tab) {
		p.allow("CORS policy") // a master that is starting does not know the others yet
		link := w.signInLink(t, "otto", access.GroupOperator)
		follower := (w.Leader() + 1) % 3
		p.open(link)
		p.open(w.url(follower, ""))
		p.see(".side", "Signed in as otto")
		restore := loseQuorum(follower)
		defer restore()
		p.see("#live", "Not live")
		p.clickAndHear("#signout", "could not be revoked")
		restore()

		p.see("#masters", "Leader")
		require.NotContains(t, p.text(".side"), "otto")
		p.open(w.url(follower, ""))
		require.NotContains(t, p.text(".side"), "otto")
	})

	step("CronRunSpansARestart", func(t *testing.T, p *tab) {
		finish := filepath.Join(sharedDir(t), "finish")
		w.submit(t, "POST", "/chronos/v1/scheduler/iso8601", fmt.Sprintf(`{"name": "slow", "command": %q, "schedule": "R1//P1D",
			"constraints": [["hostname", "EQUALS", "node1"]]}`, "sleep 4; echo slept; "+untilExists(finish)))
		p.open(w.url(w.Leader(), "job?name=slow"))
		p.see("#runs", "Running")
		p.click("#runs a", "")
		p.see(".log", "slept")

		w.Kill(3) // the node of Chronos
		require.NoError(t, os.WriteFile(finish, nil, 0o644))
		w.Restart(3)
		p.open(w.url(w.Leader(), "job?name=slow"))
		p.see("#runs", "Succeeded")
		took, err := time.ParseDuration(p.text(`#runs td[data-label="took"]`))
		require.NoError(t, err)
		require.Greater(t, took, 2*time.Second)
	})

	step("UnreachableSlave", func(t *testing.T, p *tab) {
		p.open(w.url(w.Leader(), "slaves"))
		p.click("#slave-list a", "node3")
		w.Crash(3)
		p.see("h1", "Unreachable")
		p.confirm("Drain", "draining")
		p.see("h1", "Unreachable", "Drain")
		p.confirm("Reactivate", "once it is back")
		p.confirm("Drain", "draining")
		p.open(w.url(w.Leader(), "slaves?state=draining"))
		p.see("#slave-list", "Unreachable", "Draining")
		p.click("#slave-list a", "node3")
		p.confirm("Reactivate", "once it is back") // or its return would kill the next step's task
	})

	step("LogAfterTheSlaveIsBack", func(t *testing.T, p *tab) {
		p.open(w.url(w.Leader(), "task?id=counter&tab=stdout&framework="+string(tasks.Session().ID())))
		p.see(".log", "is unreachable")
		// A stream ends after a minute, and the next one would hide the fault.
		p.eval(`() => {
			const original = fetch;
			window.fetch = (url, options) => url.includes("/log?") ? new Promise(() => {}) : original(url, options);
		}`)
		w.Restart(3)
		p.see(".log", fmt.Sprintln(lines))
		p.miss(".log", "unreachable")

		p.see("h1", "Running")
		require.Regexp(t, "^Running\n(Unreachable|Lost)(\n|$)", p.text("#history .badge"))
	})
}

// announce registers a framework that does nothing but have a web address.
func (w *world) announce(t *testing.T, name, address string) offer.FrameworkID {
	l, err := launcher.New(launcher.Config{})
	require.NoError(t, err)
	cfg := w.Framework(name)
	cfg.WebURL = address
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error)
	go func() { done <- l.Run(ctx, cfg) }()
	t.Cleanup(func() {
		cancel()
		require.NoError(t, <-done)
	})
	testenv.Eventually(t, "the subscription of "+name, func() bool { return l.Session() != nil })
	return l.Session().ID()
}
