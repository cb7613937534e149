//go:build linux

package hardcluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/meros-project/meros/internal/base/shellword"
	"github.com/meros-project/meros/internal/testutil/delayline"
	"github.com/meros-project/meros/internal/testutil/harness"
	"github.com/meros-project/meros/internal/testutil/netns"
	"github.com/meros-project/meros/internal/testutil/proc"
)

func (h *host) isCalled(name string) bool {
	return name == h.name || name == h.name+".lab" || name == h.ip()
}

func hostNames(hosts []*host) (names []string) {
	for _, h := range hosts {
		names = append(names, h.name)
	}
	return names
}

// findHosts resolves a comma-separated list, in which "leader" stands for the leading master's host.
func (c *Cluster) findHosts(ctx context.Context, list string) (hosts []*host, err error) {
	for name := range strings.SplitSeq(list, ",") {
		if name == "leader" {
			if name, err = c.leader(ctx); err != nil {
				return nil, err
			}
		}
		i := slices.IndexFunc(c.hosts, func(h *host) bool { return h.isCalled(name) })
		if i < 0 {
			return nil, usageErrorf("host: is %q (allowed: %s, leader)", name, strings.Join(hostNames(c.hosts), ", "))
		}
		if !slices.Contains(hosts, c.hosts[i]) {
			hosts = append(hosts, c.hosts[i])
		}
	}
	return hosts, nil
}

// leader returns the name or the IP address of the leading master.
func (c *Cluster) leader(ctx context.Context) (string, error) {
	var members harness.Members
	if err := c.as(operator).decode(ctx, &members, "members"); err != nil {
		return "", err
	}
	if members.Leader() == "" {
		return "", errors.New("no master leads")
	}
	name, _, err := net.SplitHostPort(members.Leader())
	return name, err
}

// eachHost makes a command of a fault that needs no flags.
func eachHost(fault func(*host) error) func(*Cluster, *request) error {
	return func(c *Cluster, r *request) error {
		if err := r.parse(1, 1); err != nil {
			return err
		}
		return c.changeHosts(r, func(h *host) error {
			if err := fault(h); err != nil {
				return err
			}
			fmt.Fprintf(r.out, "%s: %s\n", h.name, h.state())
			return nil
		})
	}
}

// changeHosts changes each host that the request's first argument names.
func (c *Cluster) changeHosts(r *request, change func(*host) error) error {
	hosts, err := c.findHosts(r.ctx, r.flags.Arg(0))
	if err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, h := range hosts {
		err = errors.Join(err, change(h))
	}
	return err
}

func kill(h *host) error {
	if err := h.signal(syscall.SIGKILL); err != nil {
		return err
	}
	h.node.Wait()
	return nil
}

func stop(h *host) error {
	if err := h.signal(syscall.SIGTERM); err != nil {
		return err
	}
	_ = h.signal(syscall.SIGCONT) // it may have ended already
	select {
	case <-h.node.Done():
		return nil
	case <-time.After(time.Minute):
		h.paused = false
		return fmt.Errorf("%s still runs a minute after SIGTERM", h.name)
	}
}

func pause(h *host) error {
	h.paused = true
	return h.signal(syscall.SIGSTOP)
}

func resume(h *host) error {
	h.paused = false
	return h.signal(syscall.SIGCONT)
}

func powerOff(h *host) error { return errors.Join(h.killAll(), h.newBootID()) }

func wipe(h *host) error {
	if err := powerOff(h); err != nil {
		return err
	}
	return errors.Join(os.RemoveAll(h.home()), makeDir(h.home()))
}

func (c *Cluster) start(r *request) error   { return c.startHosts(r, false) }
func (c *Cluster) restart(r *request) error { return c.startHosts(r, true) }

func (c *Cluster) startHosts(r *request, stopFirst bool) error {
	binary := r.flags.String("binary", "", "install this `program` on the host first: current, released, product or a file")
	keep := r.flags.Bool("keep", false, "keep the arguments for later starts; a spare host keeps the first command that stays up")
	replace := r.flags.Bool("replace", false, "the arguments are the whole command, as in: meros master --work-dir work")
	if err := r.parse(1, math.MaxInt); err != nil {
		return err
	}
	arguments := r.flags.Args()[1:]
	if len(arguments) > 0 && arguments[0] == "--" {
		arguments = arguments[1:]
	}
	program, err := c.findProgram(*binary, r.Dir)
	if err != nil {
		return err
	}
	return c.changeHosts(r, func(h *host) error {
		command := slices.Concat(h.command, arguments)
		if *replace {
			command = slices.Clone(arguments)
		}
		if len(command) == 0 || strings.HasPrefix(command[0], "-") {
			return usageErrorf("%s needs a whole command, as in: lab start x1 %s", h.name, c.example)
		}
		command = h.withCgroupRoot(command)
		if h.running() {
			if !stopFirst {
				return fmt.Errorf("%s runs already; use restart", h.name)
			}
			if err := stop(h); err != nil {
				return err
			}
		}
		if program != "" {
			if err := h.setProgram(filepath.Base(command[0]), program); err != nil {
				return err
			}
		}
		if err := h.startAndWatch(command, r.out); err != nil {
			return err
		}
		if *keep || len(h.command) == 0 {
			h.command = command
		}
		return nil
	})
}

// withCgroupRoot keeps a slave out of the machine's default cgroup, which nothing would remove.
func (h *host) withCgroupRoot(command []string) []string {
	isSlave := len(command) > 1 && command[1] == "slave"
	if !isSlave || slices.ContainsFunc(command, func(word string) bool { return strings.HasPrefix(word, "--cgroup-root") }) {
		return command
	}
	return append(command, "--cgroup-root", h.cgroupRoot())
}

// startAndWatch shows the output of a node that exits within a second, as after a wrong flag.
func (h *host) startAndWatch(command []string, out io.Writer) error {
	var logged int64
	if info, err := os.Stat(h.log()); err == nil {
		logged = info.Size()
	}
	fmt.Fprintf(out, "%s: %s\n", h.name, shellword.Join(command...))
	if err := h.start(command); err != nil {
		return err
	}
	select {
	case <-time.After(time.Second):
		return nil
	case <-h.node.Done():
	}
	info, err := os.Stat(h.log())
	if err != nil {
		return err
	}
	return fmt.Errorf("%s has ended (%v):\n%s", h.name, h.node.Wait(), proc.Tail(h.log(), int(info.Size()-logged)))
}

// findProgram returns the file in DIR/bin for the value of -binary. It copies any other there.
func (c *Cluster) findProgram(name, clientDir string) (string, error) {
	switch name {
	case "":
		return "", nil
	case current, released, product:
		_, err := os.Stat(c.path("bin", name))
		return c.path("bin", name), err
	}
	if !filepath.IsAbs(name) {
		name = filepath.Join(clientDir, name)
	}
	copied := c.path("bin", fmt.Sprint(filepath.Base(name), "-", time.Now().UnixMilli()))
	return copied, harness.Install(name, copied)
}

// A cut drops the packets between two groups of hosts.
type cut struct{ some, others []string }

func (c *Cluster) cut(r *request) error {
	if err := r.parse(1, 2); err != nil {
		return err
	}
	some, err := c.findHosts(r.ctx, r.flags.Arg(0))
	if err != nil {
		return err
	}
	others := slices.Clone(c.hosts)
	if r.flags.NArg() == 2 {
		if others, err = c.findHosts(r.ctx, r.flags.Arg(1)); err != nil {
			return err
		}
	}
	others = slices.DeleteFunc(others, func(h *host) bool { return slices.Contains(some, h) })
	if len(others) == 0 {
		return usageErrorf("no host is on the other side of the cut")
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	added := cut{hostNames(some), hostNames(others)}
	c.cuts = append(c.cuts, added)
	fmt.Fprintln(r.out, added)
	return c.applyCuts()
}

func (c cut) String() string {
	return "cut: " + strings.Join(c.some, ",") + " from " + strings.Join(c.others, ",")
}

func (c *Cluster) applyCuts() error {
	var rules []string
	for _, cut := range c.cuts {
		rules = append(rules, netns.CutRules(cut.some, cut.others)...)
	}
	return c.network.Filter(rules...)
}

func (c *Cluster) slow(r *request) error {
	var link delayline.Link
	r.flags.DurationVar(&link.Delay, "delay", 0, "added in each direction, so a round trip takes twice as long")
	r.flags.Func("rate", "`bits` a second in each direction, as in 500k or 5M; unlimited by default", func(text string) (err error) {
		link.Rate, err = parseAmount(text)
		return err
	})
	r.flags.Func("buffer", "`bytes` that may queue for the rate, as in 64k or 1M; by default those of 100 ms", func(text string) error {
		size, err := parseAmount(text)
		link.Buffer = int(size)
		return err
	})
	if err := r.parse(1, 1); err != nil {
		return err
	}
	if r.flags.NFlag() == 0 {
		return usageErrorf("slow needs -delay or -rate, as in: lab slow -delay 300ms -rate 5M %s", r.flags.Arg(0))
	}
	if err := link.Validate(); err != nil {
		return usageError{err}
	}
	return c.changeHosts(r, func(h *host) error {
		h.link = link
		fmt.Fprintf(r.out, "%s: %v\n", h.name, link)
		return c.network.Shape(h.name, link)
	})
}

// parseAmount reads a positive number with an optional k, M or G, which are powers of 1,000.
func parseAmount(text string) (int64, error) {
	number, factor := strings.ToLower(text), 1.0
	for suffix, f := range map[string]float64{"k": 1e3, "m": 1e6, "g": 1e9} {
		if rest, found := strings.CutSuffix(strings.ToLower(text), suffix); found {
			number, factor = rest, f
		}
	}
	value, err := strconv.ParseFloat(number, 64)
	value *= factor
	if inRange := value >= 1 && value <= 1e12; err != nil || !inRange {
		return 0, errors.New("allowed: 1 to 1000G, as in 1500, 64k or 2.5M")
	}
	return int64(value), nil
}

func (c *Cluster) heal(r *request) (err error) {
	if err := r.parse(0, 1); err != nil {
		return err
	}
	hosts := c.hosts
	if r.flags.NArg() == 1 {
		if hosts, err = c.findHosts(r.ctx, r.flags.Arg(0)); err != nil {
			return err
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, h := range hosts {
		if h.link != h.usualLink {
			h.link = h.usualLink
			err = errors.Join(err, c.network.Shape(h.name, h.link))
		}
	}
	names := hostNames(hosts)
	healed := func(name string) bool { return slices.Contains(names, name) }
	for i, old := range c.cuts {
		c.cuts[i] = cut{slices.DeleteFunc(old.some, healed), slices.DeleteFunc(old.others, healed)}
	}
	c.cuts = slices.DeleteFunc(c.cuts, func(c cut) bool { return len(c.some) == 0 || len(c.others) == 0 })
	return errors.Join(err, c.applyCuts())
}
