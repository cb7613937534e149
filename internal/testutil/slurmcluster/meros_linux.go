package slurmcluster

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/meros-project/meros/internal/testutil/harness"
	"github.com/meros-project/meros/internal/testutil/shopcluster"
)

// StartMeros starts masters, and the slaves s1, s2 and so on, one for each of the partitions given.
func StartMeros(ctx context.Context, base *harness.Cluster, masters int, partitions ...string) (*Cluster, error) {
	var slaveFlags [][]string
	for _, partition := range partitions {
		slaveFlags = append(slaveFlags, []string{"--attributes", "partition:" + partition, "--resources", nodeResources})
	}
	return startMeros(ctx, base, masters, slaveFlags)
}

// StartMerosWithGPUs starts the counterpart of StartSlurmWithGPUs. Only s2 gets the flags.
func StartMerosWithGPUs(ctx context.Context, base *harness.Cluster, flags ...string) (*Cluster, error) {
	node := func(gpuType string) []string {
		return []string{"--attributes", "partition:batch;gpu_type:" + gpuType, "--resources", nodeResources + ";gpus:4"}
	}
	return startMeros(ctx, base, 1, [][]string{node("tesla"), append(node("a100"), flags...)})
}

var nodeResources = fmt.Sprintf("cpus:%d;mem:%d;disk:65536", CPUs, memoryMiB)

func startMeros(ctx context.Context, base *harness.Cluster, masters int, slaveFlags [][]string) (*Cluster, error) {
	c := &Cluster{Cluster: base}
	names, slaves := shopcluster.Hosts("m", masters), shopcluster.Hosts("s", len(slaveFlags))
	if err := c.create(append(names, slaves...)); err != nil {
		return c, err
	}
	if err := harness.BuildMeros(ctx, c.Path("home/bin/meros")); err != nil {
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
		err := c.daemon(name, name, "meros", "master", "--insecure", "--listen", addresses[i], "--masters", all, "--work-dir", c.Path(name))
		if err != nil {
			return c, err
		}
	}
	for i, name := range slaves {
		args := []string{"meros", "slave", "--insecure", "--listen", shopcluster.IP(name) + ":5051", "--master", all,
			"--work-dir", c.Path(name), "--cgroup-root", c.Name}
		if err := c.daemon(name, name, append(args, slaveFlags[i]...)...); err != nil {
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
		var members harness.Members
		out, _ := c.Shell(ctx, "", "meros members --json")
		_ = json.Unmarshal([]byte(out), &members) // a failure leaves none, and is tried again
		for name := range c.daemons {
			if members.Leader() == shopcluster.Address(name) && name != other {
				leader = name
			}
		}
		return leader != ""
	})
	return leader, err
}
