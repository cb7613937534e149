package command

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/framework/controller"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/internal/cli"
	"github.com/meros-project/meros/internal/cli/cmdutil"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access/pki"
	"github.com/meros-project/meros/offer/resource"
)

// withoutElection has the commands that need no case in testdata/elections.txt, by the reason.
var withoutElection = map[string]string{
	"serves":          "master, slave, dev, marathon, chronos",
	"prints its help": "acl, backup, slurm, snapshot, tenant",
	"asks no leader": "backup copy, backup key, backup list, backup restore, backup verify, context, context delete, context list, " +
		"context set, context use, doctor, files move, init, recover-quorum, replay, slurm install, snapshot restore, verify, version",
}

// slurmLinks is the directory of Slurm's commands, with which their cases begin.
const slurmLinks = "./slurm/"

type electionCase struct{ line, first, repeat string }

type electionRound struct{ conditions, cases []electionCase }

func electionRounds(t *testing.T) (rounds []electionRound) {
	text, err := os.ReadFile("testdata/elections.txt")
	require.NoError(t, err)
	for _, paragraph := range strings.Split(string(text), "\n\n")[1:] {
		var round electionRound
		for line := range strings.Lines(paragraph) {
			line, isCondition := strings.CutPrefix(line, "until ")
			parts := strings.Split(line, "=>")
			require.Contains(t, []int{2, 3}, len(parts), line)
			c := electionCase{parts[0], strings.TrimSpace(parts[1]), strings.TrimSpace(parts[len(parts)-1])}
			if isCondition {
				round.conditions = append(round.conditions, c)
			} else {
				round.cases = append(round.cases, c)
			}
		}
		rounds = append(rounds, round)
	}
	return rounds
}

func TestElections_EveryCommandHasACase(t *testing.T) {
	t.Parallel()
	root, covered := cli.NewRoot(), map[*cobra.Command]bool{}
	for _, round := range electionRounds(t) {
		for _, c := range round.cases {
			if strings.HasPrefix(c.line, slurmLinks) {
				continue
			}
			cmd, _, err := root.Find(strings.Fields(c.line))
			require.NoError(t, err)
			covered[cmd] = true
		}
	}
	var exempt, lacking []string
	for _, paths := range withoutElection {
		exempt = append(exempt, strings.Split(paths, ", ")...)
	}
	cmdutil.EachCommand(root, func(cmd *cobra.Command) {
		hasCase := covered[cmd] || cmd.Name() == "list" && covered[cmd.Parent()] // which lists too
		if cmd.HasParent() && cmd.IsAvailableCommand() && !hasCase {
			lacking = append(lacking, strings.TrimPrefix(cmd.CommandPath(), "meros "))
		}
	})
	assert.ElementsMatch(t, exempt, lacking, "add a case to testdata/elections.txt")
}

// Each command starts under a new leader to which no slave, Marathon or Chronos has returned yet.
func TestElections(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	const absence = 1500 * time.Millisecond
	c := startElectionCluster(t)
	for _, round := range electionRounds(t) {
		for _, condition := range round.conditions {
			testenv.Eventually(t, condition.line, func() bool { return c.answers(condition.line, condition.first) == nil })
		}
		c.signalPeers(syscall.SIGSTOP)
		c.master.kill()
		c.master.start()
		c.admin.leader()
		var commands sync.WaitGroup
		for _, tried := range round.cases {
			commands.Go(func() {
				assert.NoError(t, c.answers(tried.line, tried.first), "after an election: meros %s", tried.line)
				assert.NoError(t, c.answers(tried.line, tried.repeat), "as a repeat: meros %s", tried.line)
			})
		}
		done := make(chan struct{})
		go func() { commands.Wait(); close(done) }()
		select {
		case <-done:
		case <-time.After(absence):
		}
		c.signalPeers(syscall.SIGCONT)
		<-done
	}
}

func TestElections_ADeadSlaveOnlyDelays(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	c := startCluster(t, 1, 1)
	newUser(t).awaitPrinted(t, "s-1", c.args("slaves")...)
	c.masters[c.seeds].kill()
	c.slaves[0].kill()
	c.masters[c.seeds].start()
	c.awaitLeader()
	out, notices, code := runMeros(t, c.args("slaves")...)
	assert.Zero(t, code)
	assert.Contains(t, out, "s-1")
	assert.Equal(t, "meros: the new leader has not yet heard from 1 of 1 slaves; waiting up to 10s\n", notices)
}

type electionCluster struct {
	*secureCluster
	master    *node
	peers     []*node
	variables map[string]string
}

func (c *electionCluster) signalPeers(s syscall.Signal) {
	for _, n := range c.peers {
		_ = n.cmd.Process.Signal(s) // some cases end a peer
	}
}

// answers runs a command, and returns its output as an error unless it is the wanted answer.
func (c *electionCluster) answers(line, want string) error {
	ctx, cancel := context.WithTimeout(c.t.Context(), testenv.Timeout)
	defer cancel()
	line = os.Expand(line, func(name string) string { return c.variables[name] })
	program, args := binary, strings.Fields(line)
	if strings.HasPrefix(line, slurmLinks) {
		program, args = args[0], args[1:]
	}
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Dir = c.dir
	cmd.Env = append(os.Environ(), c.admin.env...)
	out, err := cmd.CombinedOutput()
	want, mustFail := strings.CutPrefix(want, "!")
	want, mayFail := strings.CutPrefix(want, "?")
	rightStatus := mayFail || mustFail == (err != nil)
	if rightStatus && regexp.MustCompile(want).Match(out) {
		return nil
	}
	return errors.Join(err, errors.New(string(out)))
}

var electionFiles = map[string]string{
	"web.yaml": `{id: web, cmd: "echo serving; exec sleep 3600", cpus: 0.1, mem: 32, portDefinitions: [{port: 0, name: http}]}`,
	"db.yaml": `{id: db, cmd: exec sleep 3600, cpus: 0.1, mem: 32,
  container: {type: MESOS, volumes: [{containerPath: data, mode: RW, persistent: {size: 5}}]}}`,
	"night.yaml":  `{name: night, command: "true", schedule: "R/2100-01-01T00:00:00Z/P1D", mem: 32, disk: 1}`,
	"clock.yaml":  `{kind: daemon, name: clock, spec: {command: exec sleep 3600}}`,
	"pool.yaml":   `{name: burst, provider: none, max: 1, types: [{name: small, resources: "cpus:0.01;mem:1"}]}`,
	"provider":    "#!/bin/sh\ncat >/dev/null\necho '{\"machines\": []}'\n",
	"policy.yaml": `{mode: audit, rules: [{principals: ["group:admin"], grant: admin}]}`,
}

func startElectionCluster(t *testing.T) *electionCluster {
	secure, first := initCluster(t)
	c := &electionCluster{secureCluster: secure, master: secure.nodes[first]}
	for name, text := range electionFiles {
		require.NoError(t, os.WriteFile(filepath.Join(c.dir, name), []byte(text), 0o700))
	}
	key := strings.TrimSpace(c.admin.must("backup", "key", filepath.Join(c.dir, "key")))
	c.master.args = append(c.master.args, "--backup", filepath.Join(c.dir, "backups"), "--backup-key", key, "--pool-provider", "none="+c.dir+"/provider")
	c.login()
	for _, id := range []string{"s-1", "s-2"} {
		c.peers = append(c.peers, c.nodes[c.join("slave")])
		c.admin.awaitPrinted(t, id, "slaves")
	}
	c.admin.must("deactivate", "s-2") // so that the volume is made on s-1
	for _, name := range []string{"marathon", "chronos"} {
		c.peers = append(c.peers, startNode(t, c.dir, name, name, "--http", reservePorts(t, 1)[0],
			"--tls-dir", filepath.Join(c.dir, name), "--join-token", c.token(name, "framework").Token))
		c.admin.awaitPrinted(t, name, "frameworks")
	}
	c.admin.must("tenant", "allow", "daemon")
	c.installSlurm()
	c.startProgram(first)
	newUser(t).must("login", c.token("leaver", "viewer").Token)
	c.variables = map[string]string{"MASTER_DIR": c.workDir(first), "LOGIN": c.token("admin", "admin").Token,
		"TOKEN_ID": c.token("unused", "viewer").ID, "CERTIFICATE_ID": c.admin.certificate("leaver").ID}
	return c
}

// installSlurm also checks that each of Slurm's commands has a case.
func (c *electionCluster) installSlurm() {
	dir := filepath.Join(c.dir, slurmLinks)
	require.NoError(c.t, os.Mkdir(dir, 0o755))
	c.admin.must("slurm", "install", dir)
	links, err := os.ReadDir(dir)
	require.NoError(c.t, err)
	cases, err := os.ReadFile("testdata/elections.txt")
	require.NoError(c.t, err)
	for _, link := range links {
		require.Contains(c.t, string(cases), "\n"+slurmLinks+link.Name()+" ")
	}
}

func (c *electionCluster) token(principal, group string) (token pki.Token) {
	c.admin.decode(&token, "token", "create", principal, "--join", "--group", group)
	return token
}

// startProgram runs a controller and a launcher with a schedule in this process.
func (c *electionCluster) startProgram(master string) {
	t := c.t
	task := func(command string) launcher.Task {
		return launcher.Task{Task: offer.Task{Resources: resource.Must("cpus:0.1;mem:32"), Command: &offer.Command{Shell: true, Value: command}}}
	}
	daemons, err := controller.New(controller.Kind[daemonSpec, string]{
		Name:   "daemon",
		Inputs: []controller.Input{controller.Value[int]("load"), controller.Event[string]("restart")},
		Reconcile: func(o *controller.Object[daemonSpec, string], p *controller.Pass) error {
			p.Start("main", "", task(o.Spec.Command))
			return nil
		},
	}, controller.Config{})
	require.NoError(t, err)
	queue, err := launcher.New(launcher.Config{Store: store.InCluster()})
	require.NoError(t, err)
	address := reservePorts(t, 1)[0]
	credentials, err := pki.Open(t.Context(), pki.Config{Dir: t.TempDir(), Address: address, Token: c.token("daemon", "framework").Token})
	require.NoError(t, err)
	n, err := meros.New(meros.Config{Dir: t.TempDir(), NoMaster: true, NoSlave: true, Masters: []string{master}, Credentials: credentials})
	require.NoError(t, err)
	require.NoError(t, n.Register("daemon", daemons.Serve))
	require.NoError(t, n.Register("queue", queue.Serve))
	var running sync.WaitGroup
	running.Go(func() { t.Logf("the program has ended: %v", n.Run(t.Context())) }) // the last cases may lock it out
	t.Cleanup(running.Wait)
	c.admin.awaitPrinted(t, "NAME", "get", "daemon")
	require.NoError(t, queue.SetPeriodic(t.Context(), job.Periodic{Name: "yearly", Every: 365 * 24 * time.Hour, Task: task("true")}))
}

// No slave can run these commands, which must not hide the reason that the user can act on.
func TestRun_NamesWhyItCannotStart(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	c, _ := initCluster(t)
	c.login()
	c.join("slave")
	c.admin.awaitPrinted(t, "s-1", "slaves")
	var added struct{ Token pki.Token }
	c.admin.decode(&added, "tenant", "add", "team", "--user", "nobody", "--limit", "cpus:1")
	tenant := newUser(t)
	tenant.must("login", added.Token.Token)
	for flag, want := range map[string]string{"--user=root": `user "root"`, "--runner=wasm": `refuse the runner "wasm"`, "--gpu-share": "share of a GPU"} {
		_, err := tenant.try("run", flag, "--timeout", "1m", "--", "true")
		require.ErrorContains(t, err, want)
		assert.ErrorContains(t, err, offer.ReasonForbidden.String())
		assert.NotContains(t, err.Error(), "can never start")
	}
	for _, command := range []string{"run", "submit"} {
		c.admin.fails(`--image "Web::1": is not the name of an image`, command, "--image", "Web::1", "--", "true")
	}
	c.admin.must("submit", "--id", "typo", "--runner", "wsam", "--", "true")
	c.admin.awaitPrinted(t, `needs a slave with the runner "wsam"`, "batch", "show", "typo")
	testenv.Eventually(t, "submit names the runner", func() bool {
		return strings.Contains(c.admin.notices("submit", "--id", "typo", "--runner", "wsam", "--", "true"), `with the runner "wsam"`)
	})
}
