//go:build integration

package disasters

import (
	"context"
	"crypto/rand"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/meros-project/meros/internal/testutil/proc"
	"github.com/meros-project/meros/internal/testutil/zkserver"
)

// A node is a master, a slave or Marathon, with its directory.
type node struct {
	command      string // master, slave or marathon
	name         string
	address      string
	dir, log     string
	id           string        // as the cluster last listed it
	drained      bool          // likewise
	token        string        // with which it joins; empty if it needs none
	given        []string      // the masters in its --master, which it needs only once they have changed
	process      *proc.Process // nil while it is meant to be off
	failedStarts int           // since the cluster last settled
	discarded    bool

	ownPlace         string // what a master's host has at the path of the place; empty if it shares that
	watchesZooKeeper bool   // its --master is the ensemble
}

func (n *node) running() bool { return n.process != nil }

func (n *node) exited() bool { return n.running() && !n.process.Running() }

func (n *node) kill() {
	if n.process != nil {
		n.process.Kill()
		n.process = nil
	}
}

func (n *node) lastLine() string { return proc.LastLine(n.log) }

// A site is one cluster, the original or a copy, and its operator's login.
type site struct {
	w          *world
	name       string
	kind       kind
	masters    []*node
	slaves     []*node
	marathon   *node
	lender     *node  // a further slave, which no action picks; nil without a loan
	config     string // the operator's contexts
	secretFile string // of replicas
	files      string // its file store
	zk         string // the URL of its path on ZooKeeper
	// fromSnapshot is true for a copy that was made of a snapshot. It lists the original's slaves,
	// and has none of its files.
	fromSnapshot bool
	restarting   bool   // restartExited is at work
	restored     bool   // and its leader has not been killed since
	isTwin       bool   // it has the original's names and place, in another namespace
	backupID     string // from which a custom master starts

	formerFlag      string   // the replicas' --former-masters, until it has settled
	replacedMasters bool     // by a backup, so that all former ones must be revoked when it has settled
	formerAddresses []string // of masters whose certificates must be revoked when it has settled
	lostSlaves      []string // the IDs of slaves whose directories are lost
}

func (w *world) newSite(name string, k kind) *site {
	s := &site{w: w, name: name, kind: k, config: filepath.Join(w.newPath("operator"), "config.yaml")}
	s.files = w.newPath("files")
	check(os.Mkdir(s.files, 0o700))
	s.secretFile = w.newPath("secret")
	w.write(s.secretFile, newSecret())
	s.chooseZooKeeperPath()
	return s
}

func newSecret() string { return rand.Text() + rand.Text() + "\n" }

func (s *site) chooseZooKeeperPath() {
	if s.kind == zooKeeper {
		s.zk = zkserver.ProtectedURL(s.w.zooKeeper, fmt.Sprint("/meros-", s.w.next()))
	}
}

var ports = map[string]int{"master": 5050, "slave": 5051, "marathon": 8080}

func (w *world) newAddress(command string) string {
	return fmt.Sprintf("10.77.1.%d:%d", w.next(), ports[command])
}

// newNode returns a node on a new host. It does not run yet.
func (s *site) newNode(command string) *node {
	n := &node{command: command, address: s.w.newAddress(command)}
	n.name = fmt.Sprintf("%s-%s-%d", s.name, command, s.w.serial)
	n.dir = filepath.Join(s.w.dir, n.name)
	n.log = n.dir + ".log"
	s.w.nodes = append(s.w.nodes, n)
	return n
}

// clients are the nodes that look for the masters.
func (s *site) clients() []*node {
	all := append(slices.Clone(s.slaves), s.marathon, s.lender)
	return filter(all, func(n *node) bool { return n != nil })
}

func (s *site) nodes() []*node { return slices.Concat(s.masters, s.clients()) }

func (s *site) addresses() (list []string) {
	for _, m := range s.masters {
		list = append(list, m.address)
	}
	return list
}

// electionFlags are the flags of a master that say how its cluster is formed.
func (s *site) electionFlags() []string {
	switch s.kind {
	case replicas:
		return []string{"--masters", strings.Join(s.addresses(), ","), "--secret-file", s.secretFile}
	case zooKeeper:
		return []string{"--zk", s.zk}
	}
	return nil
}

func (s *site) arguments(n *node) []string {
	if n.command == "master" && s.kind == custom {
		return []string{customMaster, n.dir, n.address, s.files, s.w.backups.place, s.backupID, s.w.backups.keyFile}
	}
	args := []string{n.command}
	switch n.command {
	case "master":
		args = append(args, "--work-dir", n.dir, "--listen", n.address, "--files", s.files,
			"--ping-interval", "1s", "--small-cluster-hold=-1s")
		args = append(args, s.electionFlags()...)
		if s.kind == zooKeeper {
			args = append(args, "--zk-session-timeout", "4s")
		}
		if s.formerFlag != "" {
			args = append(args, "--former-masters", s.formerFlag)
		}
		if s.w.coldValues {
			args = append(args, "--memory-budget", smallBudget)
		}
		if s.isTwin {
			args = append(args, "--restore-key-file", s.w.backups.keyFile)
		}
		if s == s.w.original || s.isTwin {
			args = append(args, s.w.backups.masterFlags()...)
		}
	case "slave":
		args = append(args, "--work-dir", n.dir, "--listen", n.address, "--hostname", n.name)
		if n == s.lender { // without disk, so that the database stays away
			args = append(args, "--isolation", "process,cgroup", "--cgroup-root", filepath.Base(s.w.dir),
				"--resources", "cpus:1;mem:512;disk:0", "--lend", "--lend-history", "10s")
		} else {
			args = append(args, "--isolation", "process", "--resources", "cpus:4;mem:1024;disk:1024")
		}
	case "marathon":
		args = append(args, "--tls-dir", n.dir, "--http", n.address)
	}
	if n.token != "" {
		args = append(args, "--join-token", n.token)
	}
	if n.watchesZooKeeper {
		args = append(args, "--master", s.zk)
	} else if n.given != nil {
		args = append(args, "--master", strings.Join(n.given, ","))
	}
	return args
}

// start runs a node. A slave is process 1 of a container, so that its tasks end with it, as they do
// when a host is switched off.
func (s *site) start(n *node) {
	args := s.w.bug.changeArguments(s.w, s.arguments(n))
	s.w.note("meros %s &", strings.Join(args, " "))
	program := s.w.meros
	if args[0] == customMaster || n.command == "slave" && s.w.hasFunctions {
		program = s.w.own
	}
	cmd := exec.Command(program, args...)
	if n.command == "slave" {
		const container = `mount -t proc proc /proc && mount -t tmpfs shm /dev/shm && exec "$@"`
		cmd = exec.Command("sh", append([]string{"-c", container, "sh", program}, args...)...)
		cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWPID, Unshareflags: syscall.CLONE_NEWNS}
	}
	if n.ownPlace != "" {
		const unshared = `mount --bind "$1" "$2" && shift 2 && exec "$@"`
		cmd = exec.Command("sh", append([]string{"-c", unshared, "sh", n.ownPlace, s.w.backups.place, program}, args...)...)
		cmd.SysProcAttr = &syscall.SysProcAttr{Unshareflags: syscall.CLONE_NEWNS}
	}
	cmd.Env = slices.Concat([]string{"PATH=" + os.Getenv("PATH")}, frugal, bucketKeys)
	space := s.w.space
	if s.isTwin {
		space = s.w.twinSpace
	}
	var err error
	n.process, err = space.Start(cmd, n.log)
	check(err)
}

// startAgain starts a slave or Marathon with the masters' present addresses.
func (s *site) startAgain(n *node) {
	s.stop(n)
	n.given = s.addresses()
	s.start(n)
}

func (s *site) stop(n *node) {
	if n.running() {
		s.w.note("kill -9 %s", n.name)
		n.kill()
	}
}

// restart ends a master in good order, starts it and waits until it is ready.
func (s *site) restart(m *node) {
	s.w.note("kill %s", m.name)
	_ = m.process.Signal(syscall.SIGTERM)
	_ = m.process.AwaitExit(*wait) // how a node stops is not this test's subject
	s.start(m)
	s.awaitReady(m)
}

// empty stops a node and deletes its directory.
func (s *site) empty(n *node) {
	s.stop(n)
	s.w.note("rm -r %s", n.dir)
	check(os.RemoveAll(n.dir))
	n.id = ""
	n.token = ""
}

// join starts a node with an empty directory, and with a token if it needs one.
func (s *site) join(n *node) {
	switch {
	case n.command == "marathon":
		n.token = s.joinToken("marathon", "--group", "framework")
	case n.command == "slave" || s.kind != replicas:
		n.token = s.joinToken("--group", n.command)
	}
	n.given = nil
	s.start(n)
}

func (s *site) joinToken(args ...string) string {
	return strings.TrimSpace(s.insist(append([]string{"token", "create", "--join"}, args...)...).out)
}

// found starts a new cluster of three masters, a slave and Marathon.
func (s *site) found() {
	for range 3 {
		s.masters = append(s.masters, s.newNode("master"))
	}
	first := s.masters[0]
	if s.kind != replicas {
		s.must("init", "--work-dir", first.dir, "--listen", first.address)
	}
	s.startAround(first)
	s.addSlave()
	s.marathon = s.newNode("marathon")
	s.join(s.marathon)
}

// startAround starts the one master that has the cluster, and then the others.
func (s *site) startAround(first *node) {
	s.startWith(first)
	s.gatherAround(first)
}

// startWith starts a master. A platform starts the other replicas at the same time.
func (s *site) startWith(first *node) {
	for _, m := range s.masters {
		if m == first || s.kind == replicas {
			s.start(m)
		}
	}
}

// gatherAround logs in at a running master, and lets the others join it.
func (s *site) gatherAround(first *node) {
	s.logIn(first)
	for _, m := range s.masters {
		if !m.running() {
			s.join(m)
		}
	}
	s.awaitReady(s.masters...)
}

// logIn gets the operator a new certificate from a master's directory.
func (s *site) logIn(m *node) {
	s.awaitReady(m)
	var login struct{ Token string }
	s.insist("ca", "recover", "--work-dir", m.dir, "--json").decode(&login)
	s.insist("login", login.Token, "--name", fmt.Sprint("login-", s.w.next()))
}

func (s *site) ready(m *node) bool {
	request, err := http.NewRequest(http.MethodGet, "https://"+m.address+"/ready", nil)
	check(err)
	return s.w.succeeds(request)
}

func (s *site) allReady(masters []*node) *failure {
	for _, m := range masters {
		if !s.ready(m) {
			return unmet(ruleMasters, "%s is not ready: %s", m.name, m.lastLine())
		}
	}
	return nil
}

func (s *site) awaitReady(masters ...*node) {
	s.w.await(func() *failure {
		s.checkApart()
		return s.allReady(masters)
	})
}

// ask runs a command that only reads. It is not in the transcript.
func (s *site) ask(args ...string) answer {
	ctx, cancel := context.WithTimeout(context.Background(), *wait/3)
	defer cancel()
	return s.w.execute(ctx, s.config, args...)
}

// try runs a command of the operator.
func (s *site) try(args ...string) answer {
	s.w.note("meros %s", strings.Join(args, " "))
	ctx, cancel := context.WithTimeout(context.Background(), *wait)
	defer cancel()
	a := s.w.execute(ctx, s.config, args...)
	if !a.ok() {
		s.w.note("  exit status %d: %s", a.status, strings.TrimSpace(a.errors))
	}
	return a
}

// must runs a command that needs no cluster, and so has no reason to fail.
func (s *site) must(args ...string) answer {
	a := s.try(args...)
	if !a.ok() {
		fail(ruleStep, "meros %s: %v", strings.Join(args, " "), a)
	}
	return a
}

// insist repeats a command until it succeeds, since an election may interrupt it.
func (s *site) insist(args ...string) (a answer) {
	s.w.await(func() *failure {
		if a = s.try(args...); !a.ok() {
			return unmet(ruleStep, "meros %s: %v", strings.Join(args, " "), a)
		}
		return nil
	})
	return a
}
