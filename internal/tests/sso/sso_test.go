//go:build integration

package sso

import (
	"bufio"
	"crypto/rand"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/cookiejar"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/harness"
)

type world struct {
	t                   *testing.T
	cluster             *harness.Cluster
	dir, master, issuer string
	callback            string      // the address at which meros login waits
	down                atomic.Bool // the provider drops every connection
	browser             *http.Client

	// fillIn answers the provider's forms, and returns the last page.
	fillIn  func(status int, page string) (int, string)
	storage withGroups // of Zitadel
}

func (w *world) command(user string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(w.t.Context(), filepath.Join(w.dir, "meros"), args...)
	cmd.Env = append(os.Environ(), "MEROS_CONFIG="+filepath.Join(w.dir, user, "config.yaml"))
	return cmd
}

func (w *world) meros(user string, args ...string) string {
	w.t.Helper()
	return harness.MustOutput(w.t, w.command(user, args...))
}

// start runs a provider, and a master that uses it and has further flags.
func start(t *testing.T, newProvider func(*world) http.Handler, flags ...string) *world {
	c := harness.New(t)
	w := &world{t: t, cluster: c, dir: c.Dir, master: harness.Address(t), callback: harness.Address(t)}
	require.NoError(t, harness.BuildMeros(t.Context(), c.Path("meros")))

	server := httptest.NewUnstartedServer(nil)
	w.issuer = "http://" + server.Listener.Addr().String() + "/"
	provider := newProvider(w)
	server.Config.Handler = http.HandlerFunc(func(rw http.ResponseWriter, r *http.Request) {
		if w.down.Load() {
			panic(http.ErrAbortHandler)
		}
		provider.ServeHTTP(rw, r)
	})
	server.Start()
	t.Cleanup(server.Close)

	work := filepath.Join(w.dir, "master")
	var tokens map[string]string
	require.NoError(t, json.Unmarshal([]byte(w.meros("admin", "init", "--work-dir", work, "--listen", w.master, "--json")), &tokens))
	master := w.command("master", "master", "--work-dir", work, "--listen", w.master, "--oidc-issuer", w.issuer, "--oidc-client-id", "meros",
		"--oidc-lifetime", "1h", "--audit-log", filepath.Join(w.dir, "audit.log"))
	master.Args = append(master.Args, flags...)
	c.MustStart(t, "master", harness.Local, master)
	w.meros("admin", "login", tokens["admin_token"])
	pem, roots := w.meros("admin", "ca", "pem"), x509.NewCertPool()
	require.NoError(t, os.WriteFile(filepath.Join(w.dir, "ca.pem"), []byte(pem), 0o600))
	require.True(t, roots.AppendCertsFromPEM([]byte(pem)))
	jar, _ := cookiejar.New(nil)
	w.browser = &http.Client{Jar: jar, Timeout: time.Minute, Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}}}
	return w
}

func (w *world) read(resp *http.Response, err error) (int, string) {
	w.t.Helper()
	require.NoError(w.t, err)
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	require.NoError(w.t, err)
	return resp.StatusCode, string(body)
}

// signIn follows an address to the provider's form, fills it in, and returns the last page.
func (w *world) signIn(address string) (int, string) {
	w.t.Helper()
	return w.fillIn(w.read(w.browser.Get(address)))
}

func (w *world) exchange(idToken string) (int, string) {
	return w.read(w.browser.Post("https://"+w.master+"/access/sso/login", "application/json", strings.NewReader(fmt.Sprintf(`{"id_token": %q}`, idToken))))
}

// documented returns the first group of a pattern in docs/sso.md.
func (w *world) documented(pattern string) string {
	page, err := os.ReadFile("../../../docs/sso.md")
	require.NoError(w.t, err)
	found := regexp.MustCompile(pattern).FindSubmatch(page)
	require.NotNil(w.t, found, pattern)
	return string(found[1])
}

// documentedLogin returns the arguments of the command in docs/sso.md, for this world.
func (w *world) documentedLogin() []string {
	line := w.documented("(?m)^(meros login .*)")
	return strings.Fields(strings.NewReplacer("10.0.0.1:5050", w.master, "ca.pem", filepath.Join(w.dir, "ca.pem")).Replace(line))[1:]
}

// A loginResult is what meros login printed, and what the browser showed last.
type loginResult struct {
	stdout, stderr, page string
	err                  error
}

// tryLogin runs meros login, and has browse open the address that it prints.
func (w *world) tryLogin(browse func(address string) (int, string), args ...string) (r loginResult) {
	_, port, _ := strings.Cut(w.callback, ":")
	cmd := w.command("person", append(args, "--no-browser", "--sso-port", port)...)
	var stdout strings.Builder
	cmd.Stdout = &stdout
	stderr, err := cmd.StderrPipe()
	require.NoError(w.t, err)
	require.NoError(w.t, cmd.Start())

	for lines := bufio.NewScanner(stderr); lines.Scan(); {
		r.stderr += lines.Text() + "\n"
		if strings.HasPrefix(lines.Text(), w.issuer) {
			_, r.page = browse(lines.Text())
		}
	}
	r.err = cmd.Wait()
	r.stdout = stdout.String()
	return r
}

func (w *world) login(args ...string) loginResult {
	w.t.Helper()
	r := w.tryLogin(w.signIn, args...)
	require.NoError(w.t, r.err, r.stderr)
	return r
}

// fails returns the output of a command that must fail.
func (w *world) fails(user string, args ...string) string {
	w.t.Helper()
	out, err := w.command(user, args...).CombinedOutput()
	require.Error(w.t, err, "%s", out)
	return string(out)
}

func TestSingleSignOn(t *testing.T) {
	t.Run("Zitadel", func(t *testing.T) {
		w := start(t, zitadel)
		w.checkIDTokens()
		w.checkSignOn()
	})
	t.Run("oidc-provider", func(t *testing.T) { start(t, oidcProvider, "--oidc-scopes", "email,profile,groups").checkSignOn() })
}

func (w *world) checkSignOn() {
	t := w.t
	w.meros("admin", "tenant", "add", "team-a", "--principal", "group:sso:team-a")
	first := w.login(w.documentedLogin()...)
	assert.NotContains(t, first.stderr, "warning")
	assert.Contains(t, first.page, "You are signed in")
	printed := w.login("login", "--sso", "--json").stdout // with the context
	var result map[string]string
	require.NoError(t, json.Unmarshal([]byte(printed), &result))
	assert.Equal(t, email, result["principal"])
	assert.NotContains(t, printed, "meros_", "a token")
	var me struct {
		Name    string
		Groups  []string
		Expires time.Time
	}
	require.NoError(t, json.Unmarshal([]byte(w.meros("person", "acl", "whoami", "--json")), &me))
	assert.Equal(t, email, me.Name)
	assert.ElementsMatch(t, []string{"sso:admin", "sso:team-a"}, me.Groups)
	assert.WithinDuration(t, time.Now().Add(time.Hour), me.Expires, 5*time.Minute)
	for want, args := range map[string][]string{"cannot be renewed": {"ca", "renew"}, "is not allowed token.manage": {"token"}} {
		assert.Contains(t, w.fails("person", args...), want)
	}

	console := "https://" + w.master + "/ui/"
	status, page := w.read(w.browser.Get(console))
	assert.Equal(t, http.StatusUnauthorized, status)
	assert.Contains(t, page, `href="sso"`)
	status, _ = w.read(w.browser.Get(console + "sso?code=x&state=of-another-browser"))
	assert.Equal(t, http.StatusUnauthorized, status)
	_, _ = w.signIn(console + "sso")
	replaced, err := http.NewRequest(http.MethodGet, console, nil)
	require.NoError(t, err)
	for _, cookie := range w.browser.Jar.Cookies(replaced.URL) {
		replaced.AddCookie(cookie)
	}
	status, _ = w.read(w.browser.Transport.RoundTrip(replaced))
	assert.Equal(t, http.StatusOK, status)
	status, page = w.signIn(console + "sso")
	assert.Equal(t, http.StatusOK, status)
	status, _ = w.read(w.browser.Transport.RoundTrip(replaced))
	assert.Equal(t, http.StatusUnauthorized, status, "the second sign-in has revoked the first")
	assert.Contains(t, page, email)
	assert.NotContains(t, page, "No rule")

	w.down.Store(true)
	w.meros("admin", "roles")
	w.meros("person", "secret", "list")
	status, _ = w.read(w.browser.Get(console))
	assert.Equal(t, http.StatusOK, status, "a session needs no provider")
	log, err := os.ReadFile(filepath.Join(w.dir, "audit.log"))
	require.NoError(t, err)
	assert.Regexp(t, `"principal":"`+email+`".*"request":"single sign-on","result":"allowed"`, string(log))
}

func (w *world) checkIDTokens() {
	t := w.t
	key, err := w.storage.SigningKey(t.Context())
	require.NoError(t, err)
	otherKey, err := rsa.GenerateKey(rand.Reader, 2048)
	require.NoError(t, err)
	now := time.Now().Unix()
	sign := func(with any, changes map[string]any) string {
		claims := map[string]any{"iss": w.issuer, "aud": "meros", "sub": "1", "email": email, "email_verified": true, "iat": now, "exp": now + 600}
		maps.Copy(claims, changes)
		payload, _ := json.Marshal(claims)
		signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.RS256, Key: jose.JSONWebKey{Key: with, KeyID: key.ID()}}, nil)
		require.NoError(t, err)
		signed, err := signer.Sign(payload)
		require.NoError(t, err)
		text, err := signed.CompactSerialize()
		require.NoError(t, err)
		return text
	}
	status, answer := w.exchange(sign(key.Key(), nil))
	assert.Equal(t, http.StatusOK, status, answer)
	assert.Contains(t, answer, `"kind":"session"`)
	for name, token := range map[string]string{
		"issuer":        sign(key.Key(), map[string]any{"iss": w.issuer + "other"}),
		"audience":      sign(key.Key(), map[string]any{"aud": "other"}),
		"expired":       sign(key.Key(), map[string]any{"exp": now - 1}),
		"not yet valid": sign(key.Key(), map[string]any{"nbf": now + 3600}),
		"future":        sign(key.Key(), map[string]any{"iat": now + 3600}),
		"signature":     sign(otherKey, nil),
		"malformed":     "a.b.c",
	} {
		status, answer := w.exchange(token)
		assert.Equal(t, http.StatusUnauthorized, status, "%s: %s", name, answer)
	}
}
