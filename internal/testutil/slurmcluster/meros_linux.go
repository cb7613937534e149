package slurmcluster

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/meros-project/meros/internal/testutil/shopcluster"
	"github.com/meros-project/meros/internal/testutil/testenv"
)

// StartMeros starts masters, and the slaves s1, s2 and so on, one for each of the partitions given.
// Call Close also after an error.
func StartMeros(ctx context.Context, masters int, partitions ...string) (*Cluster, error) {
	c := new(Cluster)
	names, slaves := shopcluster.Hosts("m", masters), shopcluster.Hosts("s", len(partitions))
	if err := c.create(append(names, slaves...)); err != nil {
		return c, err
	}
	if err := testenv.BuildMeros(ctx, c.path("home/bin/meros")); err != nil {
		return c, err
	}
	if out, err := c.command(ctx, login, "meros", "slurm", "install", "/home/bin").CombinedOutput(); err != nil {
		return c, fmt.Errorf("meros slurm install: %w: %s", err, out)
	}
	var addresses []string
	for _, name := range names {
		addresses = append(addresses, shopcluster.Address(name))
	}
	all := strings.Join(addresses, ",")
	for i, name := range names {
		err := c.daemon(name, name, "meros", "master", "--insecure", "--listen", addresses[i], "--masters", all, "--work-dir", c.path(name))
		if err != nil {
			return c, err
		}
	}
	for i, name := range slaves {
		err := c.daemon(name, name, "meros", "slave", "--insecure", "--listen", shopcluster.IP(name)+":5051", "--master", all,
			"--work-dir", c.path(name), "--cgroup-root", c.claim.Name, "--attributes", "partition:"+partitions[i],
			"--resources", fmt.Sprintf("cpus:%d;mem:%d;disk:65536", CPUs, memoryMiB))
		if err != nil {
			return c, err
		}
	}
	c.env = []string{"MEROS_MASTER=" + all, "MEROS_INSECURE=true"}
	return c, c.awaitNodes(ctx, len(slaves))
}

// FailOver kills the leading master, and waits until another leads.
func (c *Cluster) FailOver(ctx context.Context) error {
	old, err := c.awaitLeader(ctx, "")
	if err != nil {
		return err
	}
	c.daemons[old].Kill()
	_, err = c.awaitLeader(ctx, old)
	return err
}

func (c *Cluster) awaitLeader(ctx context.Context, other string) (leader string, err error) {
	err = shopcluster.Await(ctx, "a master leads", func() bool {
		var members []struct {
			Address string
			Leader  bool
		}
		out, _ := c.Shell(ctx, "", "meros members --json")
		_ = json.Unmarshal([]byte(out), &members) // a failure leaves none, and is tried again
		for _, m := range members {
			for name := range c.daemons {
				if m.Leader && m.Address == shopcluster.Address(name) && name != other {
					leader = name
				}
			}
		}
		return leader != ""
	})
	return leader, err
}
