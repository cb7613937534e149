//go:build integration

package command

import (
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/offer/access/pki"
)

const storedValue, inlineValue = "stored-Jq7wX2pLk9", "inline-Zr4mV8tBn3"

func assertNoSecret(t *testing.T, where string, content []byte) {
	t.Helper()
	for _, value := range []string{storedValue, inlineValue} {
		assert.False(t, bytes.Contains(content, []byte(value)), "%s holds %s", where, value)
		for shift := range 3 { // base 64 depends on what precedes the value
			encoded := base64.StdEncoding.EncodeToString([]byte(value[shift:]))
			assert.False(t, bytes.Contains(content, []byte(encoded[:16])), "%s holds %s in base 64", where, value)
		}
	}
}

// filesBelow calls do with each regular file that can still be read.
func filesBelow(dir string, do func(path string, content []byte)) {
	_ = filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		if err == nil && e.Type().IsRegular() {
			if content, err := os.ReadFile(path); err == nil {
				do(path, content)
			}
		}
		return nil
	})
}

// A tenant uses stored and inline secrets in every way that the command offers. Then no file or answer
// of the cluster holds a value, and the secrets survive a new leader and a restore.
func TestSecrets_NoFileOrAnswerHoldsAValue(t *testing.T) {
	t.Parallel()
	testenv.Root(t)
	own, ports := t.TempDir(), reservePorts(t, 3) // own is not searched
	write := func(name, content string) string {
		require.NoError(t, os.WriteFile(filepath.Join(own, name), []byte(content), 0o600))
		return filepath.Join(own, name)
	}
	first := ports[0]
	c := &secureCluster{t: t, dir: folder(t), admin: newUser(t), nodes: map[string]*node{}}
	admin, tenant, commands := c.admin, newUser(t), regexp.MustCompile(`(?m)^  meros .*`)
	c.printed = commands.FindAllString(admin.must("init", "--work-dir", c.workDir(first), "--listen", first, "--permit-hosts", "127.0.0.0/8"), -1)
	c.nodes[first] = startNode(t, c.dir, "first", append(splitWords(t, c.printed[0])[1:], "--record", filepath.Join(c.dir, "record"))...)
	c.login()
	slave := c.join("slave")
	added := admin.must("tenant", "add", "team-a", "--user", "nobody")
	tenant.must(splitWords(t, commands.FindString(added))[1:]...)
	password, inline := write("password.txt", storedValue+"\r\n"), write("inline", inlineValue)
	for i, name := range []string{"marathon", "chronos"} {
		token := strings.TrimSpace(admin.must("token", "create", name, "--join", "--group", "framework"))
		args := []string{name, "--http", ports[1+i], "--tls-dir", filepath.Join(c.dir, name), "--join-token", token}
		if name == "marathon" {
			require.NoError(t, os.Mkdir(filepath.Join(own, "team-a"), 0o700))
			write("team-a/inline", inlineValue)
			args = append(args, "--secrets", own)
		}
		startNode(t, c.dir, name, args...)
	}

	for _, line := range commandsOf(t, "docs/secrets.md") {
		tenant.must(splitWords(t, strings.ReplaceAll(line, "password.txt", password))[1:]...)
	}
	tenant.fails(`secret "team-a/db": does not exist`, "run", "--cpus", "0.1", "--secret", "team-a/db,env=A", "--", "true")
	tenant.must("secret", "set", "team-a/db", "--file", password)
	admin.must("secret", "set", "other", "--file", password)
	tenant.fails(`secret.use on name "other"`, "run", "--cpus", "0.1", "--secret", "other,env=A", "--", "true")

	// A command must not hold the value either, so it compares hashes.
	is := func(value, expression string) string {
		return fmt.Sprintf(`printf %%s "%s" | sha256sum | grep -q %x && `, expression, sha256.Sum256([]byte(value)))
	}
	run := func() {
		t.Helper()
		assert.Equal(t, "7:8 444\n", tenant.must("run", "--cpus", "0.1", "--secret", "team-a/db,env=A", "--secret", "team-a/db,file=a,owner=7:8,mode=444",
			"--volume", "secret:"+inline+"=b", "--", "sh", "-c", is(storedValue, "$A")+is(storedValue, "$(cat a)")+is(inlineValue, "$(cat b)")+"stat -c '%u:%g %a' a"))
	}
	run()
	const stay = `echo $MEROS_RUN > supervisor && exec sleep 600`
	definitions := map[string]string{
		ports[1] + "/v2/apps": fmt.Sprintf(`{"id": "/team-a/web", "user": "nobody", "cpus": 0.1, "cmd": %q,
			"secrets": {"a": {"source": "store:team-a/db"}, "b": {"source": "team-a/inline"}}, "env": {"A": {"secret": "a"}, "B": {"secret": "b"}},
			"container": {"type": "MESOS", "volumes": [{"containerPath": "a", "secret": "a"}, {"containerPath": "b", "secret": "b"}]}}`,
			is(storedValue, "$A")+is(inlineValue, "$B")+is(storedValue, "$(cat a)")+is(inlineValue, "$(cat b)")+stay),
		ports[2] + "/v1/scheduler/iso8601": fmt.Sprintf(`{"name": "team-a-job", "runAsUser": "nobody", "command": %q, "secrets": [{"name": "team-a/db", "variable": "A"}]}`,
			is(storedValue, "$A")+stay),
	}
	for url, definition := range definitions {
		var status int
		var answer []byte
		testenv.Eventually(t, url+" is served", func() bool {
			status, answer = tenant.request(http.MethodPost, url, definition)
			return status != 0 && status != http.StatusServiceUnavailable
		})
		require.Less(t, status, 300, "%s: %s", url, answer)
	}
	var supervisors []string
	testenv.Eventually(t, "the app and the job have checked their secrets", func() bool {
		supervisors = nil
		filesBelow(c.workDir(slave), func(path string, content []byte) {
			if filepath.Base(path) == "supervisor" && len(content) > 0 {
				supervisors = append(supervisors, strings.TrimSpace(string(content)))
			}
		})
		return len(supervisors) == 2
	})
	assert.Contains(t, tenant.must("secret", "list"), "/team-a/web,team-a-job")

	for address, paths := range map[string]string{
		first:    "/state /tasks /frameworks /events /secrets /metrics /queue /ui/tasks",
		ports[1]: "/v2/apps?embed=apps.tasks /v2/queue",
		ports[2]: "/v1/scheduler/jobs",
		slave:    "/state /containers /metrics"} {
		for _, path := range strings.Fields(paths) {
			status, answer := admin.request(http.MethodGet, address+path, "")
			require.Equal(t, http.StatusOK, status, path)
			assertNoSecret(t, path, answer)
		}
	}
	backup := filepath.Join(c.dir, "backup")
	admin.must("snapshot", "save", backup)
	late := newUser(t)
	late.must("login", strings.TrimSpace(admin.must("token", "create", "late", "--join", "--group", "admin")))
	lateID := admin.certificate("late").ID
	admin.must("ca", "renew")

	second := c.join("master")
	testenv.Eventually(t, "the new master leads", func() bool {
		_, _ = admin.try("members", "--transfer", c.member(second).ID) // refused until it has a vote
		return admin.leader() == second
	})
	run()
	c.nodes[first].signal(os.Interrupt) // which completes its recording
	c.nodes[first].exit()
	c.nodes[second].kill()
	var searched []string
	for _, dir := range append(supervisors, c.dir) {
		filesBelow(dir, func(path string, content []byte) {
			searched = append(searched, path)
			assertNoSecret(t, path, content)
		})
	}
	for _, part := range []string{"/meta/journal", "/record/", "/audit.log", "/backup", supervisors[0] + "/run"} {
		assert.Contains(t, strings.Join(searched, "\n"), part)
	}
	recordings, _ := filepath.Glob(filepath.Join(c.dir, "record", "*"))
	admin.must("replay", recordings[0])
	log, err := os.ReadFile(filepath.Join(c.workDir(first), "audit.log"))
	require.NoError(t, err)
	assert.Regexp(t, `"principal":"admin".*"request":"POST /ca/renew".*"allowed"`, string(log))

	restored := filepath.Join(c.dir, "restored")
	admin.must("snapshot", "restore", backup, "--work-dir", restored, "--advertise", first)
	require.NoError(t, os.Rename(filepath.Join(c.workDir(first), "pki"), filepath.Join(restored, "pki")))
	startNode(t, c.dir, "restored", "master", "--work-dir", restored, "--listen", first)
	admin.leader()
	admin.must("resume", "--yes")
	run()
	admin.fails("--unlisted", "ca", "revoke", lateID)
	late.must("acl", "whoami")
	testenv.Eventually(t, "a certificate from after the snapshot is listed once it is used", func() bool { return admin.certificate("late").ID == lateID })
	admin.must("ca", "revoke", lateID)
	_, err = late.try("acl", "whoami")
	assert.Error(t, err)
	admin.must("ca", "revoke", "--unlisted", "0123456789abcdef")

	for _, name := range []string{"marathon", "chronos"} {
		admin.must("teardown", name, "--yes")
	}
	testenv.Eventually(t, "the app and the job have ended", func() bool {
		return !slices.ContainsFunc(supervisors, func(dir string) bool { _, err := os.Stat(dir); return err == nil })
	})
}

// request calls a server with the credentials that meros login has saved. The status is zero if there is no answer.
func (u cliUser) request(method, url, body string) (status int, answer []byte) {
	_, config, _ := strings.Cut(u.env[0], "=")
	dirs, _ := filepath.Glob(filepath.Join(filepath.Dir(config), "credentials", "*"))
	require.Len(u.t, dirs, 1)
	c, err := pki.Open(u.t.Context(), pki.Config{Dir: dirs[0]})
	require.NoError(u.t, err)
	r, err := http.NewRequestWithContext(u.t.Context(), method, "https://"+url, strings.NewReader(body))
	require.NoError(u.t, err)
	r.Header.Set("Content-Type", "application/json")
	resp, err := (&http.Transport{TLSClientConfig: c.TLS(), DisableKeepAlives: true}).RoundTrip(r)
	if err != nil {
		return 0, nil
	}
	answer, err = io.ReadAll(resp.Body)
	require.NoError(u.t, errors.Join(err, resp.Body.Close()))
	return resp.StatusCode, answer
}
