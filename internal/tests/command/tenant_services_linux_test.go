//go:build integration

package command

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/isolation/isolationtest"
)

// problemsBesideSlowDisks returns the codes of the problems that meros status has printed. A busy
// machine can have a slow disk, which every tenant sees.
func problemsBesideSlowDisks(status string) (codes []string) {
	problems, _, _ := strings.Cut(status, "Notices:")
	for _, match := range regexp.MustCompile(`\[([a-z-]+), `).FindAllStringSubmatch(problems, -1) {
		if code := match[1]; code != "master-disk-slow" && code != "slave-disk-slow" {
			codes = append(codes, code)
		}
	}
	return codes
}

// Two tenants share a Marathon and a Chronos that run as processes of their own, in a cluster with TLS.
func TestTenants_ShareMarathonAndChronos(t *testing.T) {
	t.Parallel()
	testenv.Root(t)
	ports, commands := reservePorts(t, 3), regexp.MustCompile(`(?m)^  meros .*`)
	c := &secureCluster{t: t, dir: folder(t), admin: newUser(t), nodes: map[string]*node{}}
	admin, a, b := c.admin, newUser(t), newUser(t)
	c.printed = commands.FindAllString(admin.must("init", "--work-dir", c.workDir(ports[0]), "--listen", ports[0], "--permit-hosts", "127.0.0.0/8"), -1)
	c.nodes[ports[0]] = startNode(t, c.dir, "first", splitWords(t, c.printed[0])[1:]...)
	c.login()
	slave := c.join("slave")
	testenv.Eventually(t, "the slave opens its audit log", func() bool {
		_, err := os.Stat(filepath.Join(c.workDir(slave), "audit.log"))
		return err == nil
	})
	for i, name := range []string{"marathon", "chronos"} {
		token := strings.TrimSpace(admin.must("token", "create", name, "--join", "--group", "framework"))
		startNode(t, c.dir, name, name, "--http", ports[1+i], "--tls-dir", filepath.Join(c.dir, name), "--join-token", token)
	}
	a.must(splitWords(t, commands.FindString(admin.must("tenant", "add", "team-a", "--user", "nobody", "--limit", "cpus:0.35")))[1:]...)
	b.must(splitWords(t, commands.FindString(admin.must("tenant", "add", "team-b", "--user", "nobody", "--share-user")))[1:]...)

	for i, definition := range []string{
		`{"id":"/team-a/web","user":"nobody","cmd":"echo from the app; exec sleep 600","cpus":0.1,"mem":32,"instances":1}`,
		`{"name":"team-a-once","runAsUser":"nobody","command":"echo from the job","schedule":"R1//PT1H","cpus":0.05,"mem":32,"disk":1}`,
	} {
		file := filepath.Join(c.dir, fmt.Sprint(i, ".json"))
		require.NoError(t, os.WriteFile(file, []byte(definition), 0o600))
		testenv.Eventually(t, "the tenant reaches the framework", func() bool {
			_, err := a.try([]string{"apps", "jobs"}[i])
			return err == nil
		})
		a.must("apply", file)
	}
	for name, want := range map[string]string{"/team-a/web": " | from the app\n", "ChronosTask:team-a-once": "from the job\n"} {
		testenv.Eventually(t, "the tenant reads the output of "+name, func() bool {
			out, _ := a.try("logs", name)
			return strings.HasSuffix(out, want)
		})
		_, err := b.try("logs", name)
		require.Error(t, err)
	}
	require.Contains(t, a.must("apps"), "/team-a/web")
	require.NotContains(t, b.must("apps")+b.must("jobs")+b.must("tasks", "--all"), "team-a")

	broken := filepath.Join(c.dir, "broken.json")
	require.NoError(t, os.WriteFile(broken, []byte(`{"name":"team-b-broken","command":"exit 4","retries":0,"schedule":"R1//PT1H","cpus":0.05,"mem":32,"disk":1}`), 0o600))
	b.must("apply", broken)
	testenv.Eventually(t, "the tenant is told of its failed job", func() bool { return strings.Contains(b.must("status"), "job team-b-broken has failed") })
	status := a.must("status")
	require.NotContains(t, status, "team-b-broken")
	require.Regexp(t, `Tasks: +1 running\n`, status)
	require.Empty(t, problemsBesideSlowDisks(status), status)
	require.NotEmpty(t, problemsBesideSlowDisks(b.must("status")), "the check finds the failed job")

	b.fails("is not allowed framework.teardown", "teardown", "marathon")
	audit, err := os.ReadFile(filepath.Join(c.workDir(ports[0]), "audit.log"))
	require.NoError(t, err)
	require.Regexp(t, `"principal":"team-b".*"action":"framework.teardown","object":{[^}]*"framework":"f-\d+"[^}]*},"result":"denied"`, string(audit))

	token := filepath.Join(c.dir, "token")
	require.NoError(t, os.WriteFile(token, []byte(admin.must("token", "create", "ann", "--group", "team-a")), 0o600))
	require.Contains(t, admin.must("apps", "--token-file", token), "/team-a/web")
	require.Regexp(t, `(?m)^team-a .*0\.1`, admin.must("roles"), "the app counts against the tenant's role")

	require.Regexp(t, `^App: +/team-a/web\n`, a.must("status", "web"))
	require.Contains(t, a.must("explain", "team-a-once"), "job team-a-once: ")
	b.fails("no such task", "kill", "/team-a/web")
	require.Contains(t, a.must("kill", "--wait", "web"), "killing task team-a_web.")

	file := filepath.Join(c.dir, "stop.json")
	require.NoError(t, os.WriteFile(file, []byte(`{"id":"/team-a/web","user":"nobody","cmd":"true","instances":0}`), 0o600))
	a.must("apply", file)
	testenv.Eventually(t, "the app's task has ended", func() bool { return !strings.Contains(admin.must("tasks"), "team-a_web") })
}

// Each tenant's job writes its /etc/hosts and /etc/resolv.conf to its output. Both use the same image.
func TestTenants_DockerHostsAndDNSStayInTheirTask(t *testing.T) {
	t.Parallel()
	testenv.Root(t)
	hostFiles := func() string {
		hosts, _ := os.ReadFile("/etc/hosts")
		resolver, _ := os.ReadFile("/etc/resolv.conf")
		return string(hosts) + string(resolver)
	}
	before, image := hostFiles(), isolationtest.Image{Programs: []string{"sh", "cat"}}.Write(t)
	ports, commands := reservePorts(t, 2), regexp.MustCompile(`(?m)^  meros .*`)
	c := &secureCluster{t: t, dir: folder(t), admin: newUser(t), nodes: map[string]*node{}}
	c.printed = commands.FindAllString(c.admin.must("init", "--work-dir", c.workDir(ports[0]), "--listen", ports[0]), -1)
	startNode(t, c.dir, "first", splitWords(t, c.printed[0])[1:]...)
	c.login()
	c.printed[2] += " --image-folder " + image
	c.join("slave")
	token := strings.TrimSpace(c.admin.must("token", "create", "chronos", "--join", "--group", "framework"))
	startNode(t, c.dir, "chronos", "chronos", "--http", ports[1], "--tls-dir", filepath.Join(c.dir, "chronos"), "--join-token", token)

	for i, name := range []string{"team-a", "team-b"} {
		u := newUser(t)
		u.must(splitWords(t, commands.FindString(c.admin.must("tenant", "add", name, "--user", "nobody", "--share-user")))[1:]...)
		testenv.Eventually(t, "the tenant reaches Chronos", func() bool {
			_, err := u.try("jobs")
			return err == nil
		})
		file := filepath.Join(c.dir, name+".json")
		require.NoError(t, os.WriteFile(file, fmt.Appendf(nil, `{"name":"%s-job","command":"cat /etc/hosts /etc/resolv.conf; echo end","schedule":"R1//PT1H",
			"mem":32,"disk":1,"container":{"image":"layout:%s","parameters":[{"key":"add-host","value":"db:127.0.%[3]d.1"},{"key":"dns","value":"127.0.%[3]d.53"}]}}`,
			name, image, 10+i), 0o600))
		u.must("apply", file)
		var seen string
		testenv.Eventually(t, "the job's output", func() bool {
			seen, _ = u.try("logs", "ChronosTask:"+name+"-job")
			return strings.HasSuffix(seen, "end\n")
		})
		require.Regexp(t, fmt.Sprintf(`(?s)127\.0\.%[1]d\.1\s+db\n.*nameserver 127\.0\.%[1]d\.53\n`, 10+i), seen)
		require.NotContains(t, seen, fmt.Sprintf("127.0.%d.", 11-i))
	}
	require.Equal(t, before, hostFiles())
}
