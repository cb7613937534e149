package stall

import (
	"context"
	"fmt"

	"github.com/meros-project/meros/internal/testutil/harness"
	"github.com/meros-project/meros/internal/testutil/netns"
)

// RunOnHosts is Run with each node in a network namespace of its own. It needs root.
func RunOnHosts(ctx context.Context, row string, printf func(format string, args ...any)) (figures []Figure, err error) {
	err = harness.With(func(base *harness.Cluster) error {
		figures, err = runOnHosts(ctx, base, row, printf)
		return err
	})
	return figures, err
}

func runOnHosts(ctx context.Context, base *harness.Cluster, row string, printf func(format string, args ...any)) ([]Figure, error) {
	host := func(node int) string { return fmt.Sprint("n", node+1) }
	cfg, ips := Config{CgroupRoot: base.Name, Printf: printf}, map[string]string{}
	for i := range Nodes {
		ips[host(i)] = fmt.Sprint("10.77.0.", 11+i)
		cfg.Addresses[i] = ips[host(i)] + ":5050"
	}
	network, err := netns.New(base.Prefix(), "10.77.0.1", ips)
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
	return Run(ctx, base, cfg, row)
}
