//go:build integration

package browser

import (
	"net/url"
	"strings"
	"testing"

	"github.com/go-rod/rod/lib/proto"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/offer/access"
)

// A browser's cookie changes under its open tabs, and each master's host has a cookie of its own.
func TestSessions(t *testing.T) {
	testenv.Programs(t, "chromium")
	w := startWorld(t)
	browser := startBrowser(t)
	step := func(name string, run func(*testing.T, *tab)) {
		t.Run(name, func(t *testing.T) {
			p := newTab(t, browser)
			p.allow("net::ERR_", "status of 40", "status of 50")
			run(t, p)
		})
	}
	// atLocalhost gives a master's address a host name that no other master has.
	atLocalhost := func(address string, master int) string {
		u, err := url.Parse(address)
		require.NoError(t, err)
		u.Host = strings.Replace(w.Masters()[master], "127.0.0.1", "localhost", 1)
		return u.String()
	}

	step("TabFollowsANewSignIn", func(t *testing.T, p *tab) {
		home := w.Leader()
		p.open(atLocalhost(w.signInLink(t, "ada", access.GroupAdmin), home))
		p.see(".side", "Signed in as ada")
		p.see("#live", "Live")

		p.openBeside(atLocalhost(w.signInLink(t, "vera", access.GroupViewer), home))
		p.seeAfterReload("Signed in as vera")
		p.see("#live", "Live")

		w.Kill(home)
		defer w.Restart(home)
		p.eval(`() => { window.marked = true }`)
		p.click("nav a", "Overview")
		p.see("#masters", "Not answering")
		p.see("#live", "Live")
		require.Contains(t, p.text(".side"), "Signed in as vera")
		p.requireNoReload()
	})

	step("CookieOfAnotherMasterIsNotUsed", func(t *testing.T, p *tab) {
		home := w.Leader()
		p.open(w.signInLink(t, "ada", access.GroupAdmin))
		p.open(atLocalhost(w.url(home, ""), home))
		p.see("#live", "Live")
		require.NotContains(t, p.text(".side"), "ada")

		w.Kill(home)
		defer w.Restart(home)
		p.see("#masters", "Not answering")
		require.NotContains(t, p.text(".side"), "ada")
	})
}

// seeAfterReload waits for a new document whose sidebar has the text. An evaluation fails while the
// page loads.
func (p *tab) seeAfterReload(text string) {
	p.t.Helper()
	testenv.Eventually(p.t, "a reload that shows "+text, func() bool {
		shown, err := p.page.Eval(`() => window.marked ? "" : document.querySelector(".side").textContent`)
		return err == nil && strings.Contains(shown.Value.Str(), text)
	})
}

// openBeside visits an address in another tab with the same cookies, and returns to this one.
func (p *tab) openBeside(address string) {
	p.t.Helper()
	other, err := p.page.Browser().Page(proto.TargetCreateTarget{})
	require.NoError(p.t, err)
	require.NoError(p.t, other.Navigate(address))
	require.NoError(p.t, other.WaitLoad())
	require.NoError(p.t, other.Close())
	_, err = p.page.Activate()
	require.NoError(p.t, err)
}
