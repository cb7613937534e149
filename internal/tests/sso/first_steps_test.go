//go:build integration

package sso

import (
	"html"
	"net/http"
	"net/url"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/harness"
	"github.com/meros-project/meros/internal/testutil/testenv"
)

func TestSignIn_WithoutGroupsOrRules(t *testing.T) {
	w := start(t, oidcProvider)
	const unnamed, advice = `rule of the policy names "` + email + `" (no groups)`, "--oidc-scopes email,profile,groups"

	warnings := w.login(w.documentedLogin()...).stderr
	assert.Contains(t, warnings, unnamed)
	assert.Contains(t, warnings, advice)

	_, page := w.signIn("https://" + w.master + "/ui/sso")
	assert.Contains(t, html.UnescapeString(page), unnamed)
	assert.Contains(t, page, advice)
	assert.NotContains(t, page, "healthy")
}

func TestSignIn_ReturnsToThePage(t *testing.T) {
	w := start(t, zitadel)
	console := "https://" + w.master + "/ui/"
	status, page := w.read(w.browser.Get(console + "tasks?q=a%26b"))
	require.Equal(t, http.StatusUnauthorized, status)
	offered := html.UnescapeString(regexp.MustCompile(`href="(sso[^"]*)"`).FindStringSubmatch(page)[1])

	_, page = w.signIn(console + offered)
	assert.Contains(t, page, `name="q" value="a&amp;b"`)

	_, page = w.signIn(console + "sso?to=" + url.QueryEscape(w.issuer))
	assert.Contains(t, page, "<h1>Overview</h1>", "only a page of the console is returned to")
	assert.Contains(t, page, "(groups: sso:admin, sso:team-a)")
}

func TestLogin_Failures(t *testing.T) {
	w := start(t, zitadel, "--oidc-lifetime", "5s")
	w.down.Store(true)
	require.Contains(t, w.fails("person", w.documentedLogin()...), "the identity provider does not answer")
	w.down.Store(false)

	for query, why := range map[string]string{"error=access_denied": "access_denied", "code=spent": "refused the code"} {
		r := w.tryLogin(func(address string) (int, string) {
			begun, err := url.Parse(address)
			require.NoError(t, err)
			return w.read(w.browser.Get("http://" + w.callback + "/callback?state=" + begun.Query().Get("state") + "&" + query))
		}, w.documentedLogin()...)
		require.Error(t, r.err)
		assert.Contains(t, r.page, "The sign-in failed")
		assert.Contains(t, r.page, why)
	}

	w.login(w.documentedLogin()...)
	testenv.Eventually(t, "the login expires", func() bool {
		said, _ := w.command("person", "acl", "whoami").CombinedOutput()
		return strings.Contains(string(said), "sign in again: meros login --sso")
	})
}

func TestPolicy_OfThePageKeepsTheSlaves(t *testing.T) {
	w := start(t, zitadel)
	joinToken := func(name, group string) string {
		return regexp.MustCompile(`meros_\S+`).FindString(w.meros("admin", "token", "create", name, "--join", "--group", group))
	}
	await := func(listing, text string, n int) {
		testenv.Eventually(t, text+" in meros "+listing, func() bool { return strings.Count(w.meros("admin", listing, "--json"), text) == n })
	}
	for _, name := range []string{"left", "right"} {
		w.cluster.MustStart(t, name, harness.Local, w.command(name, "slave", "--work-dir", w.cluster.Path(name), "--listen", harness.Address(t),
			"--hostname", name, "--isolation", "process", "--discovery", "off", "--join-token", joinToken(name, "slave")))
	}
	await("slaves", `"connected"`, 2)
	w.meros("bob", "login", joinToken("bob", "framework"))
	w.cluster.MustStart(t, "run", harness.Local, w.command("bob", "run", "--", "sleep", "600"))
	await("frameworks", `"bob"`, 1)
	file := w.cluster.Path("policy.yaml")
	set := func(policy string, flags ...string) (string, error) {
		require.NoError(t, os.WriteFile(file, []byte(policy), 0o600))
		out, err := w.command("admin", append([]string{"acl", "set", file}, flags...)...).CombinedOutput()
		return string(out), err
	}

	present := w.meros("admin", "acl", "show")
	out, err := set(strings.Replace(present, "rules:\n", "rules:\n"+w.documented("(?s)```yaml\n(.*?)```"), 1))
	require.NoError(t, err, out)
	assert.NotContains(t, out, "warning")

	const onlyAdmins = "rules:\n  - {principals: ['group:admin'], grant: admin}\n"
	out, err = set(onlyAdmins)
	require.Error(t, err)
	assert.Contains(t, out, `would lock out every connected slave, since no rule grants slave to "left" (groups: slave), "right"`)
	assert.Contains(t, w.meros("admin", "acl", "show"), "group:slave")
	out, err = set(onlyAdmins, "--mode", "audit")
	require.NoError(t, err, out)

	out, err = set(onlyAdmins + "  - {principals: [left], grant: slave}\n")
	require.NoError(t, err, out)
	assert.Contains(t, out, `warning: the policy locks out 1 of 2 connected slaves, since no rule grants slave to "right"`)
	assert.Contains(t, out, "warning: the policy disconnects these frameworks")
	await("slaves", `"connected"`, 1)

	out, err = set(onlyAdmins, "--force")
	require.NoError(t, err, out)
	await("slaves", `"connected"`, 0)
}
