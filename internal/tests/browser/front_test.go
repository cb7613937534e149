package browser

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"html"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/internal/api/console/signinlink"
	"github.com/meros-project/meros/internal/auth/signon"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/master"
	"github.com/meros-project/meros/offer/access"
)

// A provider is an identity provider at which everybody is sam@example.com. Package sso tests the
// protocol with real ones.
type provider struct{ address string }

func startProvider(t *testing.T) provider {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = fmt.Fprintf(w, `<!doctype html><a id="consent" href="%s">Continue as Sam</a>`, html.EscapeString(r.FormValue("back")))
	}))
	t.Cleanup(server.Close)
	return provider{server.URL}
}

func (p provider) Open(signon.Config) signon.Provider { return p }
func (provider) GroupsAdvice() string                 { return "" }

func (p provider) Start(_ context.Context, verifier, redirect string) (address, state string, err error) {
	state = rand.Text()
	back := redirect + "?" + url.Values{"state": {state}, "code": {verifier}}.Encode()
	return p.address + "/?back=" + url.QueryEscape(back), state, nil
}

func (provider) Finish(_ context.Context, verifier, _, code string) (access.Principal, error) {
	if code != verifier {
		return access.Principal{}, errors.New("the code belongs to another sign-in")
	}
	return access.Principal{Name: "sam@example.com"}, nil
}

func (provider) Verify(context.Context, string) (access.Principal, error) {
	return access.Principal{}, errors.ErrUnsupported
}

// balancer returns the console's address at a proxy that sends each request to the next master, even
// to a dead one. Its host is localhost, so that it shares no cookie with a master.
func (w *world) balancer(t *testing.T) string {
	var turn atomic.Int64
	masters := w.Masters()
	server := httptest.NewServer(&httputil.ReverseProxy{
		Rewrite: func(r *httputil.ProxyRequest) {
			r.Out.URL.Scheme, r.Out.URL.Host = "http", masters[int(turn.Add(1))%len(masters)]
			isPublic := strings.HasSuffix(r.In.URL.Path, "/signin") || strings.HasSuffix(r.In.URL.Path, "/sso")
			if !isPublic && !strings.Contains(r.In.Header.Get("Cookie"), "meros_console") {
				r.Out.Header.Set("Authorization", "Bearer none") // a caller on loopback would not be anonymous
			}
		},
		ErrorHandler: func(w http.ResponseWriter, _ *http.Request, _ error) { w.WriteHeader(http.StatusBadGateway) },
	})
	t.Cleanup(server.Close)
	t.Cleanup(server.CloseClientConnections)
	return strings.Replace(server.URL, "127.0.0.1", "localhost", 1) + "/ui/"
}

// Users reach the console through a load balancer, with their own rights, and the leader dies.
func TestFrontDoor(t *testing.T) {
	testenv.Programs(t, "chromium")
	sso := startProvider(t)
	w := startWorld(t, func(cfg *meros.Config) {
		cfg.Master.OIDC = master.OIDC{Issuer: sso.address, ClientID: "meros", Client: sso}
	})
	browser, front := startBrowser(t), w.balancer(t)
	step := func(name string, run func(*testing.T, *tab)) {
		t.Run(name, func(t *testing.T) {
			p := newTab(t, browser)
			p.allow("net::ERR_", "status of 40", "status of 50", "CORS policy")
			run(t, p)
		})
	}

	for _, tenant := range []string{"alpha", "omega"} {
		w.submit(t, "POST", "/marathon/v2/apps", appJSON("/"+tenant+"/web", serves, 0))
		require.NoError(t, w.jobs.Enqueue(t.Context(), laterJob(tenant+"-job", tenant+"-mail")))
	}
	tenants := []string{"ann", "sam@example.com"}
	annsLink := func(t *testing.T) string {
		return w.signInLink(t, "ann", "guests",
			access.Rule{Principals: tenants, Actions: []access.Action{access.UseService}, Frameworks: []string{"name:calls"}},
			access.Rule{Principals: tenants, Grant: "tenant", Roles: []string{"*"}, Apps: []string{"/alpha"}, Jobs: []string{"alpha-*"}})
	}
	annsLink(t) // sets the policy
	// linkTo returns what meros ui ADDRESS prints for ann.
	linkTo := func(t *testing.T, address string) string {
		page, err := signinlink.ParsePage(address)
		require.NoError(t, err)
		link, err := page.Link(annsLink(t))
		require.NoError(t, err)
		return link
	}

	step("AdviceLeadsToThePage", func(t *testing.T, p *tab) {
		address := front + "service?id=%2Falpha%2Fweb"
		p.open(address)
		p.see(".command", "meros ui '"+address+"'")

		link := linkTo(t, address)
		p.open(link)
		p.see("h1", "/alpha/web")
		p.see(".side", "Signed in as ann")
		p.open(link)
		p.see("main", "has been used", "meros ui '"+address+"'")
	})

	step("SingleSignOn", func(t *testing.T, p *tab) {
		p.open(front + "batchjob?id=alpha-job")
		p.click("main a", "single sign-on")
		p.click("#consent", "")
		p.see("h1", "alpha-job")
		p.see(".side", "Signed in as sam@example.com")
		p.see("#live", "Live")
		p.click("#signout", "")
		p.see("h1", "Sign in")
	})

	step("TenantsActions", func(t *testing.T, p *tab) {
		p.open(linkTo(t, front))
		p.click("nav a", "Batch jobs")
		p.confirm("Cancel 1 unfinished", "Cancelled 1 job.")
		other, err := w.jobs.Inspect(t.Context(), "omega-job")
		require.NoError(t, err)
		require.False(t, other.State.Ended())
		require.Contains(t, p.post("scale?id=/omega/web&instances=1"), "not allowed")
	})

	// The steps below share one crash. This page records what the new leader says at first.
	watcher := newTab(t, browser)
	watcher.allow("net::ERR_", "status of 50")
	old := w.Leader()
	watcher.open(w.url((old+1)%3, ""))
	watcher.see("#health", "healthy")
	watcher.eval(`() => {
		const epoch = () => document.querySelector("#masters header").innerText, first = epoch();
		window.shown = [];
		new MutationObserver(() => epoch() !== first && shown.push(document.querySelector("main").innerText))
			.observe(document.getElementById("app"), {childList: true, characterData: true, subtree: true});
	}`)

	step("TenantsActionAcrossAFailover", func(t *testing.T, p *tab) {
		p.open(linkTo(t, front))
		p.click("nav a", "Services")
		p.click("main a", "/alpha/web")
		p.click("main button", "Scale")
		p.eval(`() => { document.getElementById("confirm-value").value = 1 }`)
		w.Crash(old)

		// An attempt that fails says so, and leaves the dialog open for the next.
		testenv.Eventually(t, "the scaling", func() bool {
			return p.eval(`() => {
				const submit = document.querySelector("dialog[open] button.primary");
				submit?.click();
				return submit === null;
			}`) == "true"
		})
		p.see("#instances", "1 of 1 running")
		p.see("#live", "Live")
		p.see(".side", "Signed in as ann")
		p.requireNoReload()
	})

	t.Run("NewLeaderClaimsNothing", func(t *testing.T) {
		watcher.t = t
		watcher.see("#masters", "Not answering")
		require.Equal(t, "", watcher.eval(`() => shown.find(text => text.includes("is healthy"))`))
		early := watcher.eval(`() => shown[0]`)
		require.Contains(t, early, "has just taken over")
		require.NotContains(t, early, "Nothing is waiting")
	})
	watcher.t = t

	step("TasksOfAnAbsentSlave", func(t *testing.T, p *tab) {
		p.open(w.url(w.Leader(), "slaves"))
		p.see("#slave-list", "not known")
		p.click("#slave-list a", fmt.Sprint("node", old))
		p.see("#slave-tasks", "Its tasks are not known")
		p.click("main button", "Drain")
		p.see("dialog[open]", "Its tasks will be killed")
	})
}
