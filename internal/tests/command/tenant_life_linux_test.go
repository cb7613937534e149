//go:build integration

package command

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/internal/api/marathonapi"
	"github.com/meros-project/meros/internal/testutil/harness"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/offer/access"
	"github.com/meros-project/meros/offer/access/pki"
)

// A tenantLife is a cluster with TLS, Marathon, Chronos and two tenants.
type tenantLife struct {
	t              *testing.T
	masterDir      string
	admin, a, b    cliUser
	slave, chronos *node
}

// A tenant is added, uses the commands, and is removed. The other one notices nothing.
func TestTenants_FromAddToRemove(t *testing.T) {
	t.Parallel()
	testenv.Root(t)
	l := startTenantLife(t)
	l.appCommands()
	l.jobCommands()
	l.adminCommands()
	l.events()
	l.refusedUpload()
	l.interruptedRemoval()
	l.removal()
}

func startTenantLife(t *testing.T) *tenantLife {
	ports, commands := reservePorts(t, 3), regexp.MustCompile(`(?m)^  meros .*`)
	l := &tenantLife{t: t, admin: newUser(t), a: newUser(t), b: newUser(t)}
	c := &secureCluster{t: t, dir: folder(t), admin: l.admin, nodes: map[string]*node{}}
	c.printed = commands.FindAllString(l.admin.must("init", "--work-dir", c.workDir(ports[0]), "--listen", ports[0]), -1)
	startNode(t, c.dir, "first", splitWords(t, c.printed[0]+" --files-limit 4")[1:]...)
	l.masterDir = c.workDir(ports[0])
	c.login()
	l.slave = c.nodes[c.join("slave")]
	start := func(name, address string, flags ...string) *node {
		token := strings.TrimSpace(l.admin.must("token", "create", name, "--join", "--group", "framework"))
		args := []string{name, "--http", address, "--tls-dir", filepath.Join(c.dir, name), "--join-token", token}
		return startNode(t, c.dir, name, append(args, flags...)...)
	}
	start("marathon", ports[1], "--extra-roles", "marathon,team-a") // a role that the policy has neither at first nor in the end
	l.chronos = start("chronos", ports[2])
	for name, u := range map[string]cliUser{"team-a": l.a, "team-b": l.b} {
		var added struct{ Token pki.Token }
		l.admin.decode(&added, "tenant", "add", name, "--user", "nobody", "--share-user", "--limit", "cpus:1")
		assert.Contains(t, u.must("login", added.Token.Token, "--json"), `"principal": "`+name)
	}
	l.succeeds(l.a, "apps", "list")
	l.succeeds(l.a, "jobs", "list")
	return l
}

func (l *tenantLife) succeeds(u cliUser, args ...string) (out string) {
	l.t.Helper()
	require.EventuallyWithT(l.t, func(t *assert.CollectT) {
		var err error
		out, err = u.try(args...)
		assert.NoError(t, err)
	}, testenv.Timeout, 300*time.Millisecond)
	return out
}

func (l *tenantLife) appCommands() {
	t, a := l.t, l.a
	db := writeTempFile(t, `{"id": "/team-a/db", "cpus": 0.1, "mem": 32, "cmd": "echo row >data/f; echo up >&2; exec sleep 600",
		"container": {"type": "MESOS", "volumes": [{"containerPath": "data", "mode": "RW", "persistent": {"size": 5}}]}}`)
	a.must("apply", db)
	testenv.Eventually(t, "logs points to standard error", func() bool { return strings.Contains(a.notices("logs", "db"), "meros logs db --stderr") })
	for _, name := range []string{"db", "app:DB", "team-a/db"} {
		assert.Contains(t, a.must("status", name), "/team-a/db")
		assert.Equal(t, "row\n", a.must("exec", name, "--", "cat", "data/f"))
		assert.Contains(t, a.must("volumes", "save", name, "-", "--live"), "row\n")
	}
	a.fails("cannot share standard output", "volumes", "save", "db", "-", "--json")
	assert.Regexp(t, `"copied_bytes": [1-9]`, a.must("volumes", "save", "db", t.TempDir()+"/db.tar", "--live", "--json"))
	a.fails("not finished after", "logs", "db", "-f", "--timeout", "200ms")
	assert.Contains(t, a.must("get", "apps"), "/team-a/db")
	assert.Contains(t, a.must("get", "app/db"), "/team-a/db")
	assert.Contains(t, a.must("get", "/team-a/db"), "/team-a/db")
	a.fails(`kind "db": no such kind`, "get", "db")

	var status marathonapi.Status
	a.decode(&status, "apps", "scale", "db", "2", "--detach")
	assert.Equal(t, 2, status.Instances)
	const undone = "/team-a/db was scaled to 2, and this sets its instances back to 1"
	assert.Contains(t, a.notices("apply", "--dry-run", db), undone)
	assert.Contains(t, a.notices("apps", "rollback", "db", "1"), undone)
	assert.NotContains(t, a.notices("apply", db), "was scaled")
}

func (l *tenantLife) jobCommands() {
	t, a := l.t, l.a
	assert.Contains(t, a.notices("jobs"), "meros batch")
	a.must("apply", writeTempFile(t, `{"name": "team-a-night", "command": "true", "schedule": "R/2100-01-01T00:00:00Z/P1D", "mem": 32, "disk": 1}`))
	var j job.Job
	out := a.must("submit", "--json", "--id", "held", "--hold", "--cpus", "0.1", "--store-logs", writeTempFile(t, "#!/bin/sh\necho done >&2\n"))
	require.NoError(t, json.Unmarshal([]byte(out), &j))
	assert.Equal(t, "team-a-held", j.ID)
	a.fails("needs --wait", "submit", "--timeout", "1s", "--", "true")
	a.fails("not finished after 200ms; the jobs go on", "batch", "wait", "held", "--timeout", "200ms")
	a.fails("not finished after", "run", "--cpus", "2", "--timeout", "300ms", "--", "true")
	assert.Regexp(t, `app +/team-a/db .*\njob +team-a-night .*\nbatch +team-a-held `, a.must("get"))
	assert.NotContains(t, l.b.must("get"), "team-a")
	assert.JSONEq(t, `{"ids": ["team-a-held"]}`, a.must("batch", "release", "held", "--json"))
	for _, line := range []string{"batch wait held", "jobs run team-a-night --wait --timeout 5m", "jobs show team-a-night", "apps show db",
		"files", "files collect", "get jobs", "get batch", "get list", "services list", "tasks list --all", "batch cancel held",
		"batch retry --failed"} {
		out := a.must(strings.Fields(line + " --json")...)
		assert.True(t, json.Valid([]byte(out)), "%s: %s", line, out)
	}
	assert.Contains(t, a.notices("logs", "held"), "meros logs held --stderr")
}

func (l *tenantLife) adminCommands() {
	policy := writeTempFile(l.t, l.admin.must("acl", "show"))
	paths := strings.NewReplacer("POLICY", policy, "MASTER", l.masterDir, "DIR", l.t.TempDir())
	for _, c := range []struct{ line, field string }{
		{"acl check group:admin policy.set", "allowed"},
		{"acl set POLICY", "rules"},
		{"secret set spare --file POLICY", "bytes"},
		{"token revoke " + l.admin.must("token", "create", "spare"), "id"},
		{"ca recover --work-dir MASTER", "token"},
		{"ca renew", "expires"},
		{"files resume", "store"},
		{"snapshot save DIR/saved", "entry"},
		{"snapshot restore DIR/saved --work-dir DIR/restored --advertise " + reservePorts(l.t, 1)[0], "master_id"},
	} {
		var report map[string]any
		out := l.admin.must(strings.Fields(paths.Replace(c.line) + " --json")...)
		require.NoError(l.t, json.Unmarshal([]byte(out), &report), out)
		assert.NotEmpty(l.t, report[c.field], out)
	}
	warnings := l.admin.notices(strings.Fields(paths.Replace("snapshot restore DIR/saved --work-dir DIR/again"))...)
	assert.Regexp(l.t, `(?s)pki directory.*removal of a tenant`, warnings)
}

func (l *tenantLife) events() {
	t := l.t
	follow := func(u cliUser) *harness.Buffer {
		out := &harness.Buffer{}
		cmd := exec.CommandContext(t.Context(), binary, "events", "-f")
		cmd.Env = append(os.Environ(), u.env...)
		cmd.Stdout = out
		harness.Background(t, cmd)
		testenv.Eventually(t, "past events", func() bool { return out.String() != "" })
		return out
	}
	own, other := follow(l.a), follow(l.b)
	assert.JSONEq(t, `[{"kind": "app", "id": "/team-a/db"}]`, l.a.must("kill", "db", "--wait", "--timeout", "5m", "--json"))
	death := regexp.MustCompile(`(?s)task killed +task=team-a_db.*TASK_(KILLED|RUNNING) +task=team-a_db`)
	testenv.Eventually(t, "the tenant follows its app", func() bool { return death.MatchString(own.String()) })
	assert.Regexp(t, `TASK_KILLED +task=team-a_db`, l.a.must("events"))
	assert.NotRegexp(t, `task=\S*team-a`, other.String()+l.b.must("events"))
}

func (l *tenantLife) refusedUpload() {
	l.a.fails("file_mib", "submit", "--in", writeTempFile(l.t, strings.Repeat("x", 2<<20)), "--", "true")
	for _, u := range []cliUser{l.a, l.admin} {
		assert.Contains(l.t, u.must("status"), "principal team-a was refused an upload")
	}
	assert.NotContains(l.t, l.b.must("status"), "files-full")
}

// interruptedRemoval starts from the policy that meros tenant remove leaves after its first step.
func (l *tenantLife) interruptedRemoval() {
	t, admin, member := l.t, l.admin, newUser(l.t)
	interrupt := func() {
		var p access.Policy
		admin.decode(&p, "acl", "show")
		p.Rules = slices.DeleteFunc(p.Rules, func(r access.Rule) bool { return slices.Contains(r.Principals, "group:team-c") })
		text, err := json.Marshal(p)
		require.NoError(t, err)
		admin.must("acl", "set", writeTempFile(t, string(text)))
	}
	var added struct{ Token pki.Token }
	admin.decode(&added, "tenant", "add", "team-c", "--limit", "cpus:1")
	member.must("login", added.Token.Token)
	member.must("secret", "set", "team-c/late", "--file", writeTempFile(t, "x"))

	interrupt()
	admin.fails("team-c/late", "tenant", "remove", "team-c")
	assert.Regexp(t, `team-c .*cpus:1 .*unfinished`, admin.must("tenant", "list"))
	admin.must("tenant", "add", "team-c")
	member.must("secret", "delete", "team-c/late") // with its old certificate

	interrupt()
	admin.must("tenant", "remove", "team-c")
	assert.NotContains(t, l.policyWithoutMark()+admin.must("token", "list"), "team-c")
	assert.Regexp(t, `team-c .*revoked`, admin.must("ca", "list"))
}

func (l *tenantLife) policyWithoutMark() string {
	var p access.Policy
	require.NoError(l.t, json.Unmarshal([]byte(l.admin.must("acl", "show", "--json")), &p))
	p.Rules = slices.DeleteFunc(p.Rules, func(r access.Rule) bool { return r.Name == "removed tenants" })
	text, err := json.Marshal(p)
	require.NoError(l.t, err)
	return string(text)
}

func (l *tenantLife) removal() {
	t, admin := l.t, l.admin
	l.a.must("secret", "set", "team-a/key", "--file", writeTempFile(t, "x"))
	admin.must("token", "create", "ann", "--group", "team-a,viewer")
	assert.Regexp(t, `team-a +nobody +- +cpus:1 +group:team-a\nteam-b `, admin.must("tenant", "list"))
	policy := admin.must("acl", "show")
	_, err := admin.try("tenant", "remove", "team-a")
	for _, want := range []string{"/team-a/db", "team-a-night", "team-a-held", "team-a/key", "meros volumes delete", "meros kill", "nothing was changed"} {
		assert.ErrorContains(t, err, want)
	}
	require.Equal(t, policy, admin.must("acl", "show"))

	for _, line := range []string{"apps delete /team-a/db", "jobs delete team-a-night", "batch forget held", "secret delete team-a/key"} {
		l.a.must(strings.Fields(line)...)
	}
	var entry string
	testenv.Eventually(t, "its volume is in the trash", func() bool {
		entry = regexp.MustCompile(`trash-\w+`).FindString(admin.must("volumes"))
		return entry != ""
	})
	assert.NotContains(t, l.a.must("volumes"), entry)
	l.a.fails("only for operators", "volumes", "save", entry, "-")
	assert.Contains(t, l.succeeds(admin, "tenant", "remove", "team-a", "--dry-run"), "nothing was changed")
	require.Equal(t, policy, admin.must("acl", "show"))
	assert.Contains(t, l.succeeds(admin, "tenant", "remove", "team-a", "--json"), entry)
	assert.NotContains(t, l.policyWithoutMark()+admin.must("tenant", "list"), "team-a")
	testenv.Eventually(t, "its role leaves the list", func() bool { return !strings.Contains(admin.must("roles"), "team-a") })
	assert.Regexp(t, `team-a +none +none`, admin.must("quota", "team-a"))
	assert.Regexp(t, `team-a .*revoked`, admin.must("ca", "list"))
	assert.Contains(t, admin.must("token", "list"), "ann")
	admin.fails("no such tenant", "tenant", "remove", "team-a")
	l.succeeds(l.b, "apply", writeTempFile(t, `{"id": "/team-b/web", "cpus": 0.1, "mem": 32, "cmd": "exec sleep 600"}`))
	l.b.must("apps", "delete", "/team-b/web")

	l.chronos.kill()
	l.slave.kill()
	testenv.Eventually(t, "the slave is missed", func() bool { return !strings.Contains(admin.must("slaves"), " connected") })
	admin.fails("--ignore-absent-slaves", "tenant", "remove", "team-b")
	admin.fails("cannot ask Chronos", "tenant", "remove", "team-b", "--ignore-absent-slaves")
}
