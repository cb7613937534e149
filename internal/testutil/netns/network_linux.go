package netns

import (
	"errors"
	"maps"
	"os"
	"os/exec"
	"slices"
	"strings"
)

const mask = "/24"

// Missing says what this machine lacks for a Network; it is empty if it lacks nothing.
func Missing() string {
	if os.Geteuid() != 0 {
		return "root"
	}
	for _, program := range []string{"ip", "nft"} {
		if _, err := exec.LookPath(program); err != nil {
			return "the program " + program + " (Debian's packages iproute2 and nftables)"
		}
	}
	return ""
}

// A Network is one bridge with a cable to each node.
type Network struct {
	prefix string // of the namespaces' names
	nodes  []string
	Bridge Space // whoever looks on from here is parted from nobody
}

// Node is the namespace of a node.
func (n *Network) Node(name string) Space { return Space(n.prefix + name) }

// New makes the namespaces of nodes, whose first addresses are given by name, and that of the bridge. The names of all begin with prefix. After an
// error a part of them is there, for Close to remove.
func New(prefix, bridge string, nodes map[string]string) (*Network, error) {
	n := &Network{prefix: prefix, Bridge: Space(prefix + "bridge"), nodes: slices.Sorted(maps.Keys(nodes))}
	steps := [][]string{{"netns", "add", string(n.Bridge)}, {"-n", string(n.Bridge), "link", "add", "br0", "type", "bridge"},
		{"-n", string(n.Bridge), "addr", "add", bridge + mask, "dev", "br0"}, {"-n", string(n.Bridge), "link", "set", "br0", "up"}}
	for _, name := range n.nodes {
		in, port := string(n.Node(name)), "to-"+name
		steps = append(steps, []string{"netns", "add", in},
			[]string{"-n", string(n.Bridge), "link", "add", port, "type", "veth", "peer", "name", "eth0", "netns", in},
			[]string{"-n", string(n.Bridge), "link", "set", port, "master", "br0", "up"},
			[]string{"-n", in, "addr", "add", nodes[name] + mask, "dev", "eth0"},
			[]string{"-n", in, "link", "set", "eth0", "up"}, []string{"-n", in, "link", "set", "lo", "up"})
	}
	for _, s := range steps {
		if err := Tool("", "ip", s...); err != nil {
			return n, err
		}
	}
	return n, nil
}

// Close removes the namespaces that are there. Processes in them must have ended.
func (n *Network) Close() error {
	var errs []error
	for _, s := range append([]Space{n.Bridge}, n.spaces()...) {
		if _, err := os.Stat(s.Path()); err == nil {
			errs = append(errs, Tool("", "ip", "netns", "del", string(s)))
		}
	}
	return errors.Join(errs...)
}

func (n *Network) spaces() (all []Space) {
	for _, name := range n.nodes {
		all = append(all, n.Node(name))
	}
	return all
}

// Move gives a node another address, and no other.
func (n *Network) Move(name, to string) error {
	in := string(n.Node(name))
	if err := Tool("", "ip", "-n", in, "addr", "flush", "dev", "eth0"); err != nil {
		return err
	}
	return Tool("", "ip", "-n", in, "addr", "add", to+mask, "dev", "eth0")
}

// Filter replaces the rules of what passes the bridge, in the words of nft; none lets everything pass.
func (n *Network) Filter(rules ...string) error {
	script := "table bridge parts\ndelete table bridge parts\n"
	if len(rules) > 0 {
		script += "table bridge parts {\n chain passing {\n  type filter hook forward priority 0; policy accept;\n  " + strings.Join(rules, "\n  ") + "\n }\n}\n"
	}
	return n.Bridge.Do(func() error { return Tool(script, "nft", "-f", "-") })
}

// Cut replaces the rules by those that drop every packet between two groups of nodes.
func (n *Network) Cut(some, others []string) error {
	ports := func(nodes []string) string { return `{ "to-` + strings.Join(nodes, `", "to-`) + `" }` }
	a, b := ports(some), ports(others)
	return n.Filter("ether type ip iifname "+a+" oifname "+b+" drop", "ether type ip iifname "+b+" oifname "+a+" drop")
}
