package shopcluster

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/meros-project/meros/internal/testutil/harness"
	"github.com/meros-project/meros/internal/testutil/netns"
	"github.com/meros-project/meros/internal/testutil/proc"
)

// The hosts of Start. Marathon and the commands run on a further one, Outside, at OutsideIP.
var (
	Masters = Hosts("m", 3)
	Slaves  = Hosts("s", 3)
)

const (
	// OutsideIP is also the slaves' resolver for other names, at port 53, where a test may listen.
	OutsideIP = "10.77.0.254"
	timeout   = 3 * time.Minute // of one command or condition
)

// Hosts names n masters if kind is "m", or n slaves if it is "s".
func Hosts(kind string, n int) (names []string) {
	for i := range n {
		names = append(names, fmt.Sprint(kind, i+1))
	}
	return names
}

// IP returns the address of a host.
func IP(host string) string {
	return map[byte]string{'m': "10.77.0.1", 's': "10.77.0.2"}[host[0]] + host[1:]
}

// Address returns where a master listens.
func Address(master string) string { return IP(master) + ":5050" }

// A Cluster is the running processes. It belongs to one goroutine, except for Meros and Resolver.
type Cluster struct {
	*harness.Cluster // its Dir holds the logs, and a work directory with the name of each host
	Programs
	Masters, Slaves []string
	SlaveFlags      []string // beyond addresses and resources
	Network         *netns.Network
	Outside         netns.Space
	Processes       map[string]*proc.Process // those that were not killed
	// Command, if set, may change the command line of a node before Run starts it.
	Command func(name string, args []string) []string

	joinTokens map[string]string // by node; nil without TLS
	user       string            // of the commands; empty for the operator
}

// Programs is the result of Build.
type Programs struct {
	meros    string
	Shop     string // the example's program
	ShopYAML string // its definition, with that path
}

// ProgramAt is for a cluster without the shop, whose command is already built.
func ProgramAt(meros string) Programs { return Programs{meros: meros} }

// Build builds the programs in a directory that tasks can read.
func Build(ctx context.Context, dir string) (Programs, error) {
	const module = "github.com/meros-project/meros"
	p := Programs{meros: filepath.Join(dir, "meros"), Shop: filepath.Join(dir, "shop")}
	if err := harness.BuildMeros(ctx, p.meros); err != nil {
		return p, err
	}
	if err := harness.Build(ctx, p.Shop, "./examples/shop"); err != nil {
		return p, err
	}
	source, err := exec.CommandContext(ctx, "go", "list", "-f", "{{.Dir}}", module+"/examples/shop").Output()
	if err != nil {
		return p, fmt.Errorf("find examples/shop: %w", err)
	}
	yaml, err := os.ReadFile(filepath.Join(strings.TrimSpace(string(source)), "shop.yaml"))
	p.ShopYAML = strings.ReplaceAll(string(yaml), "/usr/local/bin/shop", p.Shop)
	return p, err
}

// Start builds the programs and starts the cluster, without apps.
func Start(ctx context.Context, base *harness.Cluster) (*Cluster, error) {
	c, err := New(base, len(Masters), len(Slaves))
	if err != nil {
		return c, err
	}
	if c.Programs, err = Build(ctx, c.Dir); err != nil {
		return c, err
	}
	c.SlaveFlags = []string{"--isolation", "process,namespace,bridge", "--bridge", "172.30.0.0/24"}
	for _, name := range slices.Concat(Masters, Slaves, []string{"marathon"}) {
		if err := c.Run(name); err != nil {
			return c, err
		}
	}
	return c, c.AwaitRegistered(ctx)
}

// AwaitRegistered waits for all slaves and Marathon.
func (c *Cluster) AwaitRegistered(ctx context.Context) error {
	return Await(ctx, "the slaves and Marathon have registered", func() bool {
		slaves, _ := c.Meros(ctx, "", "slaves")
		_, err := c.Meros(ctx, "", "apps")
		return err == nil && strings.Contains(slaves, fmt.Sprint("s-", len(c.Slaves)))
	})
}

// New makes the hosts, and starts nothing. Set Programs before Run.
func New(base *harness.Cluster, masters, slaves int) (c *Cluster, err error) {
	c = &Cluster{Cluster: base, Masters: Hosts("m", masters), Slaves: Hosts("s", slaves), Processes: map[string]*proc.Process{}}
	if missing := netns.Missing(); missing != "" {
		return c, errors.New("the cluster needs " + missing)
	}
	hosts := map[string]string{}
	for _, host := range slices.Concat(c.Masters, c.Slaves) {
		hosts[host] = IP(host)
	}
	if c.Network, err = netns.New(c.Prefix(), OutsideIP, hosts); err != nil {
		return c, err
	}
	c.Outside = c.Network.Bridge
	return c, netns.Tool("", "ip", "-n", string(c.Outside), "link", "set", "lo", "up")
}

// Host returns the namespace of a master or a slave.
func (c *Cluster) Host(name string) netns.Space { return c.Network.Node(name) }

// Addresses returns those of the masters.
func (c *Cluster) Addresses() (all []string) {
	for _, name := range c.Masters {
		all = append(all, Address(name))
	}
	return all
}

// Run starts a master, a slave or "marathon", for the first time or after Kill.
func (c *Cluster) Run(name string) error {
	dir, masters := filepath.Join(c.Dir, name), strings.Join(c.Addresses(), ",")
	space, args := c.Outside, []string{"marathon", "--master", masters, "--http", OutsideIP + ":8080"}
	switch {
	case slices.Contains(c.Masters, name):
		space, args = c.Host(name), []string{"master", "--listen", Address(name), "--work-dir", dir}
		if _, err := os.Stat(c.Log(name)); err != nil && c.joinTokens == nil {
			args = append(args, "--masters", masters)
		}
	case slices.Contains(c.Slaves, name):
		space, args = c.Host(name), append([]string{"slave", "--listen", IP(name) + ":5051", "--work-dir", dir, "--hostname", name, "--master", masters,
			"--resources", "cpus:4;mem:2048;disk:1024", "--cgroup-root", c.Name, "--ready-supervisors", "1",
			"--discovery", "on", "--dns-resolver", OutsideIP}, c.SlaveFlags...)
	}
	args = slices.Concat([]string{c.meros}, args, c.securityFlags(name))
	if c.Command != nil {
		args = c.Command(name, args)
	}
	if _, err := os.Stat(dir + ".boot"); err == nil {
		const script = `mount --bind "$0" /proc/sys/kernel/random/boot_id && exec "$@"`
		args = append([]string{"unshare", "--mount", "sh", "-c", script, dir + ".boot"}, args...)
	}
	p, err := c.Start(name, space, exec.Command(args[0], args[1:]...))
	if err == nil {
		c.Processes[name] = p
	}
	return err
}

// Kill ends a process with SIGKILL. A slave's tasks keep running.
func (c *Cluster) Kill(name string) {
	if p := c.Processes[name]; p != nil {
		p.Kill()
		delete(c.Processes, name)
	}
}

// PowerOff kills every process of a host. The next Run sees a new boot ID, without which a slave
// would rightly report that its supervisors were killed.
func (c *Cluster) PowerOff(name string) error {
	err := harness.PowerOff(c.Host(name).Path())
	c.Kill(name)
	return errors.Join(err, os.WriteFile(c.Path(name+".boot"), []byte(rand.Text()+"\n"), 0o644))
}

// Meros runs a client command, and returns its standard output.
func (c *Cluster) Meros(ctx context.Context, input string, args ...string) (string, error) {
	return c.output(ctx, input, c.meros, args...)
}

// Shell runs a line in Dir, with meros on the path, and returns its standard output.
func (c *Cluster) Shell(ctx context.Context, line string) (string, error) {
	return c.output(ctx, "", "/bin/sh", "-c", line)
}

func (c *Cluster) output(ctx context.Context, input, program string, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Dir = c.Dir
	cmd.Stdin = strings.NewReader(input)
	cmd.WaitDelay = 20 * time.Second
	cmd.Env = []string{"MEROS_CONFIG=" + filepath.Join(c.Dir, c.user+"contexts.yaml"), "PATH=" + filepath.Dir(c.meros) + ":" + os.Getenv("PATH")}
	if c.joinTokens == nil {
		cmd.Env = append(cmd.Env, "MEROS_MASTER="+strings.Join(c.Addresses(), ","), "MEROS_INSECURE=true")
	}
	return harness.Output(c.Outside, cmd)
}

// Leader returns the leading master, waiting for one if need be.
func (c *Cluster) Leader(ctx context.Context) (leader string, err error) {
	err = Await(ctx, "a master leads", func() bool {
		var members harness.Members
		out, _ := c.Meros(ctx, "", "members", "--json")
		_ = json.Unmarshal([]byte(out), &members)
		for _, name := range c.Masters {
			if Address(name) == members.Leader() && c.Processes[name] != nil {
				leader = name
			}
		}
		return leader != ""
	})
	return leader, err
}

// Dial connects from a host to an IP address.
func Dial(from netns.Space, network, address string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	return from.DialContext(ctx, network, address)
}

// Resolver asks a slave's DNS port from a host. Give it names that end in a dot.
func Resolver(from netns.Space, server string) *net.Resolver {
	return &net.Resolver{PreferGo: true, Dial: func(_ context.Context, network, _ string) (net.Conn, error) {
		return Dial(from, network, server+":5053")
	}}
}

// Await polls until a condition holds.
func Await(ctx context.Context, what string, holds func() bool) error {
	return harness.Poll{Timeout: timeout, Pause: 2 * time.Millisecond, MaxPause: 200 * time.Millisecond}.Until(ctx, what, holds)
}
