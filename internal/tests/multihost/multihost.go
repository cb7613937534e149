//go:build linux

package multihost

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/meros-project/meros/internal/testutil/cronjudge"
	"github.com/meros-project/meros/internal/testutil/harness"
	"github.com/meros-project/meros/internal/testutil/netns"
)

// A Config says what a lab is to do.
type Config struct {
	Seed uint64        // of the list of faults; with an odd one everybody speaks TLS, with an even one plain text
	Time time.Duration // faults begin until then; at least one does
	// Bound is how long after the end of a fault everything must be well again. Defaults to four minutes: masters and slaves may take 75 s to
	// notice that a connection is dead.
	Bound time.Duration
	Kinds []Kind    // the kinds of faults to have, for a closer look at one; defaults to all
	Cron  bool      // the frameworks have a cron, too, which internal/testutil/cronjudge judges in the end
	Keep  string    // a folder for logs, ledgers and notes when something is wrong; defaults to none
	Out   io.Writer // gets a line for each fault. Required
}

// A Result is one fault and how long after its end everything was well again.
type Result struct {
	Fault     Fault
	Recovered time.Duration
}

// A Report is what came of it.
type Report struct {
	Results []Result
	Tasks   int            // that the frameworks have launched
	Started int            // of them, by their own notes
	Ends    map[string]int // what the frameworks were told, by state
	Cron    *cronjudge.Report
	Wrong   []string // what must not be; empty for a good run
}

// Worst is the longest recovery.
func (r *Report) Worst() (worst time.Duration) {
	for _, x := range r.Results {
		worst = max(worst, x.Recovered)
	}
	return worst
}

// A lab is one cluster.
type lab struct {
	cfg       Config
	claim     *harness.Cluster
	binary    string
	self      string // the program that frameworks are
	net       *netns.Network
	observer  *observer
	processes map[string]*process
	begun     time.Time
	troubles  []trouble
	cron      *crontab // nil without Config.Cron

	mu    sync.Mutex
	moved map[string]bool
	born  map[string]bool // masters that were started before
	wrong []string
}

// Missing says what this machine lacks for a lab, or nothing.
func Missing() string {
	if what := netns.Missing(); what != "" {
		return what
	}
	for _, program := range []string{"go", "bash"} {
		if _, err := exec.LookPath(program); err != nil {
			return "the program " + program
		}
	}
	return ""
}

// Run makes the lab, lets faults come until the time is over or something is wrong, and removes everything. The error is about the lab itself;
// what is wrong with the cluster is in the report.
func Run(ctx context.Context, cfg Config) (report *Report, err error) {
	if cfg.Bound == 0 {
		cfg.Bound = 4 * time.Minute
	}
	for _, k := range cfg.Kinds {
		if all := slices.Concat(everywhere, seldom); !slices.Contains(all, k) {
			return nil, fmt.Errorf("lab: %q is no kind of fault: there are %v", k, all)
		}
	}
	c, err := harness.Open()
	if err != nil {
		return nil, err
	}
	l := &lab{cfg: cfg, claim: c, processes: map[string]*process{}, moved: map[string]bool{}, born: map[string]bool{}, begun: time.Now()}
	defer func() {
		l.stopAll()
		err = errors.Join(err, c.Remove())
	}()
	if err := l.build(ctx); err != nil {
		return nil, err
	}
	report = &Report{}
	if err := l.run(ctx, report); err != nil {
		return nil, err
	}
	l.count(report)
	return report, nil
}

func (l *lab) printf(format string, args ...any) {
	fmt.Fprintf(l.cfg.Out, "%6.1fs  %s\n", time.Since(l.begun).Seconds(), fmt.Sprintf(format, args...))
}

func (l *lab) blame(what string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !slices.Contains(l.wrong, what) {
		l.wrong = append(l.wrong, what)
	}
}

func (l *lab) blamed() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.wrong)
}

func (l *lab) tls() bool { return l.cfg.Seed%2 == 1 }

func (l *lab) path(parts ...string) string { return l.claim.Path(parts...) }

// build makes everything that the processes need.
func (l *lab) build(ctx context.Context) (err error) {
	if l.self, err = os.Executable(); err != nil {
		return err
	}
	l.binary = l.path("meros")
	if err := harness.BuildMeros(ctx, l.binary); err != nil {
		return err
	}
	if l.net, err = newNetwork(l.claim.Prefix()); err != nil {
		return err
	}
	if err := makeJournal(l.path("journal")); err != nil {
		return err
	}
	if err := l.certificates(); err != nil {
		return err
	}
	// The cluster refuses new jobs while a master has less than 128 MiB free.
	for name, size := range map[string]string{smallMaster: "512m", smallSlave: "64m"} {
		if err := os.Mkdir(l.path(name), 0o755); err != nil {
			return err
		}
		if err := netns.Tool("", "mount", "-t", "tmpfs", "-o", "mode=755,size="+size, "meros-lab", l.path(name)); err != nil {
			return err
		}
	}
	for _, name := range nodeNames() {
		l.processes[name] = &process{name: name, space: l.net.Node(name), log: l.path(name + ".log"), blame: l.blame,
			command: func() []string { return l.command(name) }}
	}
	return nil
}

func (l *lab) certificates() error {
	var config *tls.Config
	if l.tls() {
		a, err := newAuthority(l.claim.Dir)
		if err != nil {
			return err
		}
		for name, addresses := range allAddresses() {
			if err := a.node(name, addresses); err != nil {
				return err
			}
		}
		for _, name := range []string{"observer", "cron"} {
			if err := a.node(name, []string{bridgeAddress}); err != nil {
				return err
			}
		}
		if config, err = tlsConfig(l.path("ca.pem"), l.path("observer.pem"), l.path("observer.key")); err != nil {
			return err
		}
	}
	l.observer = newObserver(l.net.Bridge, config)
	return nil
}

// security are the flags of a node.
func (l *lab) security(name string) []string {
	if !l.tls() {
		return []string{"--insecure"}
	}
	return []string{"--tls-ca", l.path("ca.pem"), "--tls-cert", l.path(name + ".pem"), "--tls-key", l.path(name + ".key")}
}

// address is where a node listens now.
func (l *lab) address(name string) string {
	l.mu.Lock()
	defer l.mu.Unlock()
	port := map[byte]string{'m': ":5050", 's': ":5051"}[name[0]]
	return address(name, l.moved[name]) + port
}

func (l *lab) masterAddresses() []string {
	var all []string
	for _, m := range names("m", masters) {
		all = append(all, l.address(m))
	}
	return all
}

// command is the command line of a node.
func (l *lab) command(name string) []string {
	all := l.masterAddresses()
	switch name[0] {
	case 'm':
		line := []string{l.binary, "master", "--listen", l.address(name), "--work-dir", l.path(name)}
		l.mu.Lock()
		defer l.mu.Unlock()
		if !l.born[name] {
			l.born[name] = true
			line = append(line, "--masters", strings.Join(all, ","))
		}
		return append(line, l.security(name)...)
	case 's':
		return append([]string{l.binary, "slave", "--listen", "0.0.0.0:5051", "--work-dir", l.path(name), "--hostname", name, "--master", strings.Join(all, ","),
			"--resources", "cpus:2;mem:1024;disk:1024", "--cgroup-root", l.claim.Name, "--ready-supervisors", "1"}, l.security(name)...)
	}
	spec := frameworkSpec{Name: name, Ledger: l.ledger(name), Journal: l.path("journal"), Masters: all}
	if l.cfg.Cron {
		spec.Cron = &cronSpec{Listen: address(name, false) + cronPort, Cert: l.path("cron.pem"), Key: l.path("cron.key")}
	}
	if l.tls() {
		spec.CA, spec.Cert, spec.Key = l.path("ca.pem"), l.path(name+".pem"), l.path(name+".key")
	}
	told, err := json.Marshal(spec)
	if err != nil {
		panic(err) // it is made of strings
	}
	return []string{l.self, childArgument, string(told)}
}

func (l *lab) ledger(name string) string { return l.path(name + ".ledger") }

// stopAll ends what runs and does not wait for its good will.
func (l *lab) stopAll() {
	var all sync.WaitGroup
	for _, p := range l.processes {
		all.Go(func() {
			p.kill()
			p.wg.Wait()
		})
	}
	all.Wait()
}
