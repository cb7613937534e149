package stall

import (
	"context"
	"errors"
	"fmt"

	"github.com/meros-project/meros/internal/testutil/harness"
	"github.com/meros-project/meros/internal/testutil/netns"
)

// RunOnHosts is Run with each node in a network namespace of its own. It needs root.
func RunOnHosts(ctx context.Context, row string, printf func(format string, args ...any)) (_ []Figure, err error) {
	claim, err := harness.Open()
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, claim.Remove()) }()
	host := func(node int) string { return fmt.Sprint("n", node+1) }
	cfg, ips := Config{Dir: claim.Dir, CgroupRoot: claim.Name, Printf: printf}, map[string]string{}
	for i := range Nodes {
		ips[host(i)] = fmt.Sprint("10.77.0.", 11+i)
		cfg.Addresses[i] = ips[host(i)] + ":5050"
	}
	network, err := netns.New(claim.Prefix(), "10.77.0.1", ips)
	if err != nil {
		return nil, err
	}
	for i := range Nodes {
		cfg.Hosts[i] = network.Node(host(i))
	}
	cfg.Cut = func(node int, from ...int) (func() error, error) {
		var others []string
		for _, other := range from {
			others = append(others, host(other))
		}
		return func() error { return network.Filter() }, network.Cut([]string{host(node)}, others)
	}
	return Run(ctx, cfg, row)
}
