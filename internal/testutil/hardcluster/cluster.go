//go:build linux

package hardcluster

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/meros-project/meros/internal/testutil/counterdb"
	"github.com/meros-project/meros/internal/testutil/delayline"
	"github.com/meros-project/meros/internal/testutil/harness"
	"github.com/meros-project/meros/internal/testutil/netns"
)

const (
	desk     = "desk" // the host of the users' commands
	operator = "operator"

	commandTimeout = 30 * time.Second
	startTimeout   = 3 * time.Minute // of each step
)

// distant is the link of the master that is 40 ms away.
var distant = delayline.Link{Delay: 20 * time.Millisecond}

// A Config says which cluster to build.
type Config struct {
	Embedded bool
	// SharedFiles gives the masters a shared directory as their file store. Otherwise they keep copies.
	SharedFiles bool
	// Meros, Released and Product name programs that are already built. Each that is empty is built,
	// which needs a working directory inside the repository.
	Meros, Released, Product string
	// LoadEvery is the time between two pieces of work. Zero means that there is no load.
	LoadEvery time.Duration
}

// A variant is what differs between the two clusters.
type variant struct {
	hosts []*host
	// setUp starts the nodes and the lasting work.
	setUp func(ctx context.Context) error
	// tenants says what each one runs.
	tenants [][2]string
	kinds   []*kind
	example string // of starting a node on a spare host
}

// A Cluster is the running lab.
type Cluster struct {
	variant
	sharedFiles bool

	claim   *harness.Cluster
	network *netns.Network
	ledger  ledger
	load    load
	control *http.Server

	expiries     expiries
	stopWatching func() // nil until the cluster runs

	down     chan struct{} // closed by the command "down"
	downOnce sync.Once

	mu                sync.Mutex // guards the hosts' state and the fields below
	cuts              []cut
	acceptedRollbacks map[counterdb.Rollback]bool
}

// Start builds a cluster, and returns when its work runs. It reports its progress to out, and
// leaves nothing behind if it fails.
func Start(ctx context.Context, cfg Config, out io.Writer) (*Cluster, error) {
	if missing := netns.Missing(); missing != "" {
		return nil, errors.New("this machine lacks " + missing)
	}
	claim, err := harness.Open()
	if err != nil {
		return nil, err
	}
	claim.SpareOutsiders = true
	c := &Cluster{sharedFiles: cfg.SharedFiles, claim: claim, down: make(chan struct{}), acceptedRollbacks: map[counterdb.Rollback]bool{}}
	c.variant = c.standard()
	if cfg.Embedded {
		c.variant = c.embedded()
	}
	c.hosts = append(c.hosts,
		&host{name: "x1", number: 41, about: "spare"},
		&host{name: "x2", number: 42, about: "spare"},
		&host{name: "x3", number: 43, about: "spare"},
		&host{name: desk, number: 100, about: "the users' commands"})

	began := time.Now()
	for _, step := range []struct {
		done string
		run  func(context.Context) error
	}{
		{"built the programs", func(ctx context.Context) error { return c.buildPrograms(ctx, cfg) }},
		{"made the hosts", c.makeHosts},
		{"started the nodes and their work", c.setUp},
		{"confirmed work of each kind", c.confirmFirstWork},
	} {
		if err := step.run(ctx); err != nil {
			err = fmt.Errorf("%w\n%s", err, c.claim.Logs())
			return nil, errors.Join(err, c.Close())
		}
		fmt.Fprintf(out, "%5.1fs  %s\n", time.Since(began).Seconds(), step.done)
	}
	c.setLoad(cfg.LoadEvery)
	c.stopWatching = c.watchExpiry()
	if err := c.serve(); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return c, nil
}

// Close ends every process of the cluster, and removes its namespaces, cgroups and files.
func (c *Cluster) Close() error {
	if c.control != nil {
		defer c.control.Close() // last, because "down" waits for it
	}
	c.setLoad(0)
	if c.stopWatching != nil {
		c.stopWatching()
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	var errs []error
	if c.network != nil {
		for _, h := range c.hosts {
			errs = append(errs, h.killAll())
		}
		errs = append(errs, c.network.Unplug())
	}
	return errors.Join(append(errs, c.claim.Remove())...)
}

func (c *Cluster) path(parts ...string) string { return c.claim.Path(parts...) }

func (c *Cluster) journal() string { return c.path("database.journal") }

func (c *Cluster) makeHosts(context.Context) (err error) {
	for _, dir := range []string{"files", "logs", "users"} {
		if err := os.Mkdir(c.path(dir), 0o700); err != nil {
			return err
		}
	}
	names := "127.0.0.1 localhost\n"
	for _, h := range c.hosts {
		names += fmt.Sprintf("%s %s %[2]s.lab\n", h.ip(), h.name)
	}
	err = errors.Join(
		writeFile(c.path("etc", "hosts"), names, 0o644),
		writeFile(c.path("etc", "resolv.conf"), "nameserver 127.0.0.1\n", 0o644),
		counterdb.CreateJournal(c.journal()))
	if err != nil {
		return err
	}
	c.ledger.path = c.path("confirmed")
	if c.network, err = netns.New(c.claim.Prefix(), subnet+"254", nil); err != nil {
		return err
	}
	for _, h := range c.hosts {
		if err := h.create(c.claim, c.network); err != nil {
			return fmt.Errorf("make host %s: %w", h.name, err)
		}
	}
	return nil
}

// writeFile also makes the directory. It ignores the umask, since tasks run as other users.
func writeFile(path, text string, mode os.FileMode) error {
	return errors.Join(makeDir(filepath.Dir(path)), os.WriteFile(path, []byte(text), mode), os.Chmod(path, mode))
}

func makeDir(path string) error { return errors.Join(os.MkdirAll(path, 0o755), os.Chmod(path, 0o755)) }

// host returns nil for an unknown name.
func (c *Cluster) host(name string) *host {
	i := slices.IndexFunc(c.hosts, func(h *host) bool { return h.name == name })
	if i < 0 {
		return nil
	}
	return c.hosts[i]
}

// startNode gives a host its command line, and starts it.
func (c *Cluster) startNode(name string, command ...string) error {
	h := c.host(name)
	h.command = command
	return h.start(command)
}

// A session runs the meros command as one user on one host.
type session struct {
	dir        string // the cluster's
	user, host string
	input      string
}

func (c *Cluster) as(user string) session { return session{dir: c.claim.Dir, user: user, host: desk} }

func (s session) on(host string) session {
	s.host = host
	return s
}

func (s session) reading(input string) session {
	s.input = input
	return s
}

// output returns the command's standard output.
func (s session) output(ctx context.Context, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, commandTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, enterScript(s.dir, s.host), append([]string{"meros"}, args...)...)
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), contextsVariable(s.dir, s.user)}
	cmd.Stdin = strings.NewReader(s.input)
	cmd.WaitDelay = time.Second
	out, errs, err := harness.Run(harness.Local, cmd)
	if err != nil {
		return "", fmt.Errorf("meros %s: %w: %s", strings.Join(args, " "), cmp.Or(ctx.Err(), err), strings.TrimSpace(errs))
	}
	return out, nil
}

func (s session) run(ctx context.Context, args ...string) error {
	_, err := s.output(ctx, args...)
	return err
}

// decode runs the command with --json.
func (s session) decode(ctx context.Context, into any, args ...string) error {
	out, err := s.output(ctx, append(args, "--json")...)
	if err != nil {
		return err
	}
	return json.Unmarshal([]byte(out), into)
}

// insist repeats a command until it succeeds.
func (s session) insist(ctx context.Context, args ...string) error {
	return await(ctx, func() error { return s.run(ctx, args...) })
}

var tokenPattern = regexp.MustCompile(`meros_[0-9a-f]+_[^\s']+`)

// token repeats a command until it succeeds, and returns the token that it has printed.
func (s session) token(ctx context.Context, args ...string) (token string, err error) {
	err = await(ctx, func() error {
		out, err := s.output(ctx, args...)
		token = tokenPattern.FindString(out)
		return err
	})
	if err == nil && token == "" {
		err = fmt.Errorf("meros %s has printed no token", strings.Join(args, " "))
	}
	return token, err
}

// await repeats a step of the start until it succeeds.
var await = harness.Poll{Timeout: startTimeout, Pause: 300 * time.Millisecond}.Await

// addTenant adds a tenant, and logs its first member in.
func (c *Cluster) addTenant(ctx context.Context, name, osUser string) error {
	token, err := c.as(operator).token(ctx, "tenant", "add", name, "--user", osUser)
	if err != nil {
		return err
	}
	return c.as(name).insist(ctx, "login", token)
}

// awaitNodes waits for three voters and a number of slaves.
func (c *Cluster) awaitNodes(ctx context.Context, slaves int) error {
	return await(ctx, func() error {
		var members harness.Members
		var registered []json.RawMessage
		err := errors.Join(c.as(operator).decode(ctx, &members, "members"), c.as(operator).decode(ctx, &registered, "slaves"))
		if err == nil && (members.Voters() < 3 || len(registered) < slaves) {
			err = fmt.Errorf("%d of 3 masters vote, and %d of %d slaves have registered", members.Voters(), len(registered), slaves)
		}
		return err
	})
}

// awaitDatabase waits for the first count.
func (c *Cluster) awaitDatabase(ctx context.Context) error {
	return await(ctx, func() error {
		entries, err := counterdb.ReadJournal(c.journal())
		if err == nil && len(entries) == 0 {
			err = errors.New("the database has not counted")
		}
		return err
	})
}
