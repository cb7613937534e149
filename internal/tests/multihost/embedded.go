//go:build linux

package multihost

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"slices"
	"time"

	"github.com/meros-project/meros/internal/testutil/netns"
	"github.com/meros-project/meros/internal/testutil/stall"
)

// RunEmbedded injects the faults of package stall into embedded nodes, each in its own network
// namespace. Empty rows means all but "busy". It judges outcomes, not speed: every call must get
// exactly one result, and none may fail.
func RunEmbedded(ctx context.Context, rows []string, out io.Writer) (err error) {
	if len(rows) == 0 {
		rows = slices.DeleteFunc(stall.Rows(), func(row string) bool { return row == "busy" })
	}
	if err := Sweep(); err != nil {
		return err
	}
	c, err := newClaim()
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, c.remove()) }()
	hosts, addresses := names("m", stall.Nodes), map[string]string{}
	cfg := stall.Config{Dir: c.dir, CgroupRoot: c.name}
	for i, host := range hosts {
		addresses[host] = address(host, false)
		cfg.Addresses[i] = addresses[host] + ":5050"
	}
	network, err := netns.New(c.prefix(), bridgeAddress, addresses)
	if err != nil {
		return err
	}
	cfg.Start = func(node int, cmd *exec.Cmd) error { return network.Node(hosts[node]).Do(cmd.Start) }
	cfg.Cut = func(node int) (func() error, error) {
		ip := addresses[hosts[node]]
		return func() error { return network.Filter() }, network.Filter("ip saddr "+ip+" drop", "ip daddr "+ip+" drop")
	}
	began := time.Now()
	for _, row := range rows {
		cfg.Printf = func(format string, args ...any) {
			fmt.Fprintf(out, "%6.1fs  %s: %s\n", time.Since(began).Seconds(), row, fmt.Sprintf(format, args...))
		}
		figures, err := stall.Run(ctx, cfg, row)
		if err != nil {
			return err
		}
		for _, f := range figures {
			cfg.Printf("%s=%.2f", f.Key, f.Value)
			if f.Key == stall.BadSlaveFailed && f.Value > 0 {
				return fmt.Errorf("row %s: %.0f calls have failed although two slaves work", row, f.Value)
			}
		}
	}
	return nil
}
