package contexts_test

import (
	"crypto/tls"
	"fmt"
	"io/fs"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/api/connection"
	"github.com/meros-project/meros/internal/api/recovery"
	"github.com/meros-project/meros/internal/auth/ca"
	"github.com/meros-project/meros/master/client/contexts"
	"github.com/meros-project/meros/offer/access/pki"
)

// newHome hides the user's own settings, and returns the directory of an absent file of contexts.
func newHome(t *testing.T) string {
	for _, flag := range append([]string{"context", connection.Token}, connection.Flags...) {
		t.Setenv(connection.VariableOf(flag), "")
	}
	dir := t.TempDir()
	t.Setenv("MEROS_CONFIG", filepath.Join(dir, "config.yaml"))
	return dir
}

func write(t *testing.T, dir, name, content string) {
	require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600))
}

// logIn stores a certificate where meros login would.
func logIn(t *testing.T, home string) *pki.Credentials {
	dir := filepath.Join(home, "credentials", "prod")
	_, err := ca.Found(dir, ca.Subject{Principal: "alice", Hosts: []string{"127.0.0.1"}, Lifetime: time.Hour}, "127.0.0.1:1", nil)
	require.NoError(t, err)
	login, err := pki.Open(t.Context(), pki.Config{Dir: dir})
	require.NoError(t, err)
	return login
}

// serve starts a server that answers with its name and the caller's credentials.
func serve(t *testing.T, name string, secure *tls.Config) (address string) {
	s := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/caller" {
			assert.NotEmpty(t, r.Header.Get(recovery.Header), "like the command, it waits for a new leader's slaves")
		}
		seen := []string{name}
		if r.TLS != nil && len(r.TLS.PeerCertificates) > 0 {
			seen = append(seen, r.TLS.PeerCertificates[0].Subject.CommonName)
		}
		fmt.Fprint(w, strings.Join(append(seen, r.Header["Authorization"]...), " "))
	}))
	s.Config.ErrorLog = log.New(t.Output(), "", 0)
	if s.TLS = secure; secure != nil {
		s.StartTLS()
	} else {
		s.Start()
	}
	t.Cleanup(s.Close)
	return s.Listener.Addr().String()
}

func filesIn(t *testing.T, dir string) map[string]string {
	files := map[string]string{}
	require.NoError(t, filepath.WalkDir(dir, func(path string, _ fs.DirEntry, err error) error {
		content, _ := os.ReadFile(path) // a directory has none
		files[path] = string(content)
		return err
	}))
	return files
}

func TestConnect_ChoosesAsTheCommandDoes(t *testing.T) {
	home := newHome(t)
	login := logIn(t, home).Files()
	own, err := tls.LoadX509KeyPair(login.Cert, login.Key)
	require.NoError(t, err)
	prod := serve(t, "prod", &tls.Config{Certificates: []tls.Certificate{own}, ClientAuth: tls.RequestClientCert})
	lab := serve(t, "lab", nil)
	write(t, home, "sso.token", "from-file\n")
	write(t, home, "config.yaml", fmt.Sprintf(`
current: prod
contexts:
  prod: {master: [%[1]q], tls-ca: %[2]q, tls-cert: %[3]q, tls-key: %[4]q}
  sso: {master: %[1]q, tls-ca: %[2]q, token-file: sso.token}
  lab: {master: %[5]q}
`, prod, login.CA, login.Cert, login.Key, lab))
	before := filesIn(t, home)

	for name, test := range map[string]struct{ context, variables, want string }{
		"current context":               {"", "", "prod alice"},
		"token beside the file":         {"sso", "", "prod Bearer from-file"},
		"context by variable":           {"", "MEROS_CONTEXT=lab", "lab"},
		"a name ignores variables":      {"lab", "MEROS_CONTEXT=prod MEROS_TOKEN=t MEROS_MASTER=" + prod, "lab"},
		"a token replaces the identity": {"", "MEROS_TOKEN=t", "prod Bearer t"},
		"one of its masters":            {"", "MEROS_MASTER=" + prod, "prod alice"},
		"another cluster gets no login": {"", "MEROS_MASTER=" + lab, "lab"},
		"only variables":                {"", "MEROS_CONFIG=absent.yaml MEROS_TOKEN=t MEROS_MASTER=http://" + lab, "lab Bearer t"},
	} {
		t.Run(name, func(t *testing.T) {
			for variable := range strings.FieldsSeq(test.variables) {
				name, value, _ := strings.Cut(variable, "=")
				t.Setenv(name, value)
			}
			c, err := contexts.Connect(test.context)
			require.NoError(t, err)
			defer c.Close()

			var seen []byte
			require.NoError(t, c.Do(t.Context(), http.MethodGet, "/caller", nil, &seen))
			require.Equal(t, test.want, string(seen))
		})
	}
	require.Equal(t, before, filesIn(t, home))
}

func TestConnect_Refusals(t *testing.T) {
	home := newHome(t)
	_, err := contexts.Connect("")
	require.ErrorContains(t, err, "run meros login TOKEN, or set MEROS_MASTER and, for TLS, MEROS_TLS_CA")

	write(t, home, "config.yaml", `
contexts:
  zk: {master: "zk://me:secret@127.0.0.1:1,127.0.0.1:2/meros"}
  zk-file: {master: "file:///etc/mesos/zk"}
  no-key: {master: "127.0.0.1:1", tls-ca: ca.pem}
  no-token: {master: "127.0.0.1:1", token-file: absent.token}
  no-port: {master: 127.0.0.1}
  unsure: {master: "127.0.0.1:1", insecure: maybe}
`)
	for name, want := range map[string]string{
		"":         "has no current context: pass a name (it has: no-key, no-port, no-token, unsure, zk, zk-file)",
		"absent":   `context "absent" is not in ` + home,
		"zk":       "context zk: master is a zk:// address (allowed:",
		"zk-file":  "context zk-file: master is a file:// address (allowed:",
		"no-key":   `context no-key: --tls-cert "": must be set`,
		"no-token": "absent.token",
		"no-port":  `address "127.0.0.1" (allowed: HOST:PORT`,
		"unsure":   `context unsure: insecure: "maybe" (allowed: true or false)`,
	} {
		_, err := contexts.Connect(name)
		require.ErrorContains(t, err, want)
		require.NotContains(t, err.Error(), "secret")
	}
}

func TestConnect_WithoutAHome(t *testing.T) {
	newHome(t)
	for _, variable := range []string{"MEROS_CONFIG", "HOME", "XDG_CONFIG_HOME", "AppData"} {
		t.Setenv(variable, "")
	}

	_, err := contexts.Connect("")
	require.ErrorContains(t, err, "set HOME or MEROS_CONFIG")
}

func TestConnect_ExpiredLogin(t *testing.T) {
	home := newHome(t)
	synctest.Test(t, func(t *testing.T) { // its clock is in the year 2000
		login := logIn(t, home).Files()
		values := map[string]string{"master": "127.0.0.1:1", "tls-ca": login.CA, "tls-cert": login.Cert, "tls-key": login.Key}
		_, err := connection.SaveContext("prod", values, true)
		require.NoError(t, err)
	})

	_, err := contexts.Connect("")
	require.ErrorContains(t, err, "context prod: your login expired")
}
