package command

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/cli/server"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/offer/access/pki"
)

// A cliUser runs commands with a context file of their own.
type cliUser struct {
	t   *testing.T
	env []string
}

func newUser(t *testing.T) cliUser {
	return cliUser{t, []string{"MEROS_CONFIG=" + filepath.Join(t.TempDir(), "config.yaml")}}
}

// try returns the command's output, and an error with what it said if it fails.
func (u cliUser) try(args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 2*testenv.Timeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, binary, args...)
	var said strings.Builder
	cmd.Env, cmd.Stderr = append(os.Environ(), u.env...), &said
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("meros %s: %w: %s", strings.Join(args, " "), err, said.String())
	}
	return string(out), err
}

func (u cliUser) must(args ...string) string {
	u.t.Helper()
	out, err := u.try(args...)
	require.NoError(u.t, err)
	return out
}

func (u cliUser) fails(want string, args ...string) {
	u.t.Helper()
	_, err := u.try(args...)
	require.ErrorContains(u.t, err, want)
}

// decode leaves v alone if the command fails, as it may during an election.
func (u cliUser) decode(v any, args ...string) {
	u.t.Helper()
	if out, err := u.try(append(args, "--json")...); err == nil {
		require.NoError(u.t, json.Unmarshal([]byte(out), v), out)
	}
}

func (u cliUser) leader() (address string) {
	testenv.Eventually(u.t, "a master leads", func() bool {
		var rows []server.MemberRow
		u.decode(&rows, "members")
		i := slices.IndexFunc(rows, func(m server.MemberRow) bool { return m.Leader })
		if i >= 0 {
			address = rows[i].Address
		}
		return i >= 0
	})
	return address
}

// certificate returns the newest certificate of the holder with this address or principal.
func (u cliUser) certificate(who string) (found pki.Certificate) {
	var status pki.Status
	u.decode(&status, "ca")
	for _, c := range status.Certificates {
		if c.Address == who || c.Principal == who {
			found = c
		}
	}
	return found
}

// A secureCluster is made of the commands that meros init prints.
type secureCluster struct {
	t       *testing.T
	dir     string
	admin   cliUser
	printed []string         // first master, further master, slave, login
	nodes   map[string]*node // by address
}

func initCluster(t *testing.T, flags ...string) (c *secureCluster, first string) {
	c, first = &secureCluster{t: t, dir: folder(t), admin: newUser(t), nodes: map[string]*node{}}, reservePorts(t, 1)[0]
	out := c.admin.must(append([]string{"init", "--work-dir", c.workDir(first), "--listen", first}, flags...)...)
	c.printed = regexp.MustCompile(`(?m)^  meros .*`).FindAllString(out, -1)
	require.Len(t, c.printed, 4, out)
	require.Contains(t, c.printed[2], "--discovery auto")
	c.nodes[first] = startNode(t, c.dir, "first", splitWords(t, c.printed[0])[1:]...)
	return c, first
}

func (c *secureCluster) workDir(address string) string {
	return filepath.Join(c.dir, strings.ReplaceAll(address, ":", "-"))
}

func (c *secureCluster) join(role string) (address string) {
	address = reservePorts(c.t, 1)[0]
	line := strings.NewReplacer("/var/lib/meros-"+role, c.workDir(address), "HOST:5050", address, "HOST:5051", address+" --resources cpus:4",
		"--discovery auto", "--discovery off"). // the slaves share this machine, whose network must not change
		Replace(c.printed[map[string]int{"master": 1, "slave": 2}[role]])
	c.nodes[address] = startNode(c.t, c.dir, role+"-"+filepath.Base(c.workDir(address)), splitWords(c.t, line)[1:]...)
	return address
}

func (c *secureCluster) login() { c.admin.must(splitWords(c.t, c.printed[3])[1:]...) }

func (c *secureCluster) member(address string) (found server.MemberRow) {
	var rows []server.MemberRow
	c.admin.decode(&rows, "members")
	for _, m := range rows {
		if m.Address == address {
			found = m
		}
	}
	return found
}

// TestSecurityPage runs the commands of docs/security.md on one master.
func TestSecurityPage(t *testing.T) {
	testenv.Integration(t) // slow
	t.Parallel()
	c, first := initCluster(t)
	c.admin.fails("has credentials already", "init", "--work-dir", c.workDir(first), "--listen", first)
	c.admin.fails("whole join token", "login", "meros_0123")
	c.login()
	newUser(t).fails("used up", splitWords(t, c.printed[3])[1:]...)
	alice, here := newUser(t), t.TempDir()
	fill := []string{"/var/lib/meros-master", c.workDir(first)}
	for _, line := range commandsOf(t, "docs/security.md") {
		t.Log(line)
		line, file, _ := strings.Cut(strings.NewReplacer(fill...).Replace(line), " > ")
		args := splitWords(t, line)[1:]
		switch {
		case args[0] == "login":
			alice.must(args...)
			alice.must("slaves")
			alice.fails("token.manage", "token")
			fill = append(fill, "CERTIFICATE_ID", c.admin.certificate("alice").ID)
			continue
		case strings.HasPrefix(line, "meros ca retire"):
			testenv.Eventually(t, "all have renewed", func() bool { _, err := c.admin.try(args...); return err == nil })
			continue
		}
		out := c.admin.must(args...)
		switch {
		case file != "":
			require.NoError(t, os.WriteFile(filepath.Join(here, file), []byte(out), 0o600))
			if strings.HasPrefix(out, "meros_") {
				fill = append(fill, "TOKEN_ID", strings.Split(out, "_")[1])
			} else {
				newUser(t).must("slaves", "--master", first, "--tls-ca", filepath.Join(here, file), "--token-file", filepath.Join(here, "prometheus.token"))
			}
		case strings.Contains(line, "alice"):
			fill = append(fill, "JOIN_TOKEN", strings.TrimSpace(out))
		case strings.HasPrefix(line, "meros ca revoke"):
			alice.fails("revoked", "slaves")
		case strings.HasPrefix(line, "meros token revoke"):
			newUser(t).fails("revoked", "slaves", "--master", first, "--tls-ca", filepath.Join(here, "ca.pem"), "--token-file", filepath.Join(here, "prometheus.token"))
		case strings.HasPrefix(line, "meros ca recover"):
			c.admin = newUser(t)
			c.admin.must(splitWords(t, strings.TrimSpace(out))[1:]...)
			c.admin.must("token")
		}
	}
}

// TestCertificateLifecycle takes three masters and three slaves through renewal, revocation, rotation
// and a failover. One task runs throughout, and short ones are started all the time.
func TestCertificateLifecycle(t *testing.T) {
	t.Parallel()
	testenv.Integration(t)
	c, first := initCluster(t, "--cert-lifetime", "40s")
	admin := c.admin
	masters, slave := []string{first, c.join("master"), c.join("master")}, c.join("slave")
	c.login()
	testenv.Eventually(t, "all have joined", func() bool {
		admin.must("ca", "renew")
		return c.member(masters[1]).Voter && c.member(masters[2]).Voter && c.member(slave).ID != "" && strings.Count(admin.must("context"), "127.0.0.1:") == 3
	})
	original := map[string]pki.Certificate{}
	for address := range c.nodes {
		original[address] = admin.certificate(address)
	}

	notes := openFolder(t)
	lines := func(name string) int {
		text, _ := os.ReadFile(filepath.Join(notes, name))
		return strings.Count(string(text), "\n")
	}
	task := func(script string) []string {
		return []string{"run", "--cpus", "0.1", "--mem", "32", "--", "sh", "-c", "cd " + notes + "; " + script}
	}
	steady := startNodeWithEnv(t, admin.env, c.dir, "steady", task("echo >> steady; while [ ! -e release ] && [ -e steady ]; do sleep 0.2; done; exit 7")...)
	testenv.Eventually(t, "the long task runs", func() bool { return lines("steady") == 1 })
	var tasks []taskRow
	testenv.Eventually(t, "the long task is listed", func() bool { admin.decode(&tasks, "tasks"); return len(tasks) == 1 })

	// Marking a slave gone revokes it, even if it is away at the time.
	spare := c.join("slave")
	testenv.Eventually(t, "the spare slave is there", func() bool { return c.member(spare).ID != "" })
	id := c.member(spare).ID
	c.nodes[spare].kill()
	admin.must("gone", id, "--yes")
	testenv.Eventually(t, "its certificate is revoked", func() bool { return admin.certificate(spare).Revoked })
	c.nodes[spare].start()
	require.NotZero(t, c.nodes[spare].exit())
	require.Contains(t, c.nodes[spare].said(), "revoked")

	ctx, stopLoad := context.WithCancel(context.Background())
	var load sync.WaitGroup
	submitted := 0
	load.Go(func() {
		for tick := time.Tick(500 * time.Millisecond); ctx.Err() == nil; <-tick {
			submitted++
			_, err := admin.try(task("echo >> short")...)
			assert.NoError(t, err)
		}
	})
	defer load.Wait()
	defer stopLoad()

	// Revocation ends a session that is open on a slave.
	bob := newUser(t)
	bob.must("login", strings.TrimSpace(admin.must("token", "create", "bob", "--join", "--group", "admin")))
	session := startNodeWithEnv(t, bob.env, c.dir, "session", "exec", string(tasks[0].ID), "--", "sh", "-c", "echo inside; while [ -e "+notes+"/steady ] && [ ! -e "+notes+"/release ]; do sleep 0.2; done")
	testenv.Eventually(t, "the session is open", func() bool { return strings.Contains(session.said(), "inside") })
	admin.must("ca", "revoke", admin.certificate("bob").ID)
	require.NotZero(t, session.exit())
	bob.fails("revoked", "slaves")

	for address, before := range original {
		testenv.Eventually(t, address+" renews by itself", func() bool { return admin.certificate(address).Expires.After(before.Expires) })
	}

	admin.must("ca", "rotate")
	leader := admin.leader()
	c.nodes[leader].kill()
	testenv.Eventually(t, "another master leads", func() bool { return admin.leader() != leader })
	c.nodes[leader].start()
	testenv.Eventually(t, "the previous CA is retired", func() bool { _, err := admin.try("ca", "retire"); return err == nil })
	admin.must("ca", "rotate")
	testenv.Eventually(t, "all have renewed again", func() bool { out, err := admin.try("ca"); return err == nil && !strings.Contains(out, "previous CA") })
	admin.must("ca", "retire", "--force")
	c.nodes[slave].signal(syscall.SIGHUP)

	// The slave was given only the first master's address, and must do without it.
	late := c.join("slave") // by a token that pins the original CA
	testenv.Eventually(t, "a late slave joins", func() bool { return c.member(late).ID != "" })
	testenv.Eventually(t, "the first master is removed", func() bool {
		_, _ = admin.try("members", "--remove", first)
		return c.member(first).ID == "" && c.member(masters[1]).Voter
	})
	testenv.Eventually(t, "its certificate is revoked", func() bool { return admin.certificate(first).Revoked })
	c.nodes[first].kill()
	before := lines("short")
	testenv.Eventually(t, "tasks still start", func() bool { return lines("short") > before })

	stopLoad()
	load.Wait()
	require.Equal(t, submitted, lines("short"), "each short task ran once")
	require.NoError(t, os.WriteFile(filepath.Join(notes, "release"), nil, 0o644))
	require.Equal(t, 7, steady.exit())
	require.Equal(t, 1, lines("steady"))
	t.Logf("%d short tasks ran", submitted)
}
