package slurmcluster

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"

	"github.com/meros-project/meros/internal/testutil/harness"
	"github.com/meros-project/meros/internal/testutil/netns"
	"github.com/meros-project/meros/internal/testutil/shopcluster"
)

// Eager has the settings with which Slurm starts a job at once, and not up to 3 s later.
const Eager = "SchedulerParameters=batch_sched_delay=0,sched_min_interval=0,sched_interval=1,bf_interval=1"

// Nothing authenticates, since only the test is on the network.
const slurmConf = `ClusterName=meros
SlurmctldHost=s1
SlurmUser=root
AuthType=auth/none
CredType=cred/none
StateSaveLocation=%[1]s/state
SlurmdSpoolDir=%[1]s/spool/%%n
SlurmctldPidFile=%[1]s/slurmctld.pid
SlurmdPidFile=%[1]s/slurmd-%%n.pid
ProctrackType=proctrack/linuxproc
MpiDefault=none
MailProg=/bin/true
MessageTimeout=60
TCPTimeout=60
BatchStartTimeout=120
SelectType=select/cons_tres
SelectTypeParameters=CR_CPU_Memory
DefMemPerCPU=128
SlurmdParameters=config_overrides
`

const oneNodeConf = `AccountingStorageType=accounting_storage/slurmdbd
AccountingStorageHost=s1
NodeName=s1 CPUs=%d RealMemory=%d
PartitionName=batch Nodes=s1 Default=YES
`

// The GPUs are ordinary files, which Slurm only counts.
const (
	gpuNodesConf = `GresTypes=gpu
PropagateResourceLimitsExcept=MEMLOCK
NodeName=DEFAULT Sockets=2 CoresPerSocket=%d ThreadsPerCore=1 RealMemory=%d
NodeName=s1 Gres=gpu:tesla:4
NodeName=s2 Gres=gpu:a100:4
PartitionName=batch Nodes=s[1-2] Default=YES
`
	gresConf = `NodeName=s1 Name=gpu Type=tesla File=%[1]s[0-3]
NodeName=s2 Name=gpu Type=a100 File=%[1]s[0-3]
`
)

// prepareNode does in a node's mount namespace what Slurm leaves to the administrator: jobs may open a
// device if its mode allows it, and inherit slurmd's limit of locked memory.
const prepareNode = `mkdir -p "$0"
mount -t tmpfs tmpfs "$0"
mknod -m 600 "$0/fuse" c 10 229
mount --bind "$0/fuse" /dev/fuse
if [ "$(hostname)" = s2 ]; then
	chmod 666 "$0/fuse"
	ulimit -l 4096
fi
exec "$@"`

const slurmdbdConf = `DbdHost=s1
SlurmUser=root
AuthType=auth/none
PidFile=%s/slurmdbd.pid
StorageType=accounting_storage/mysql
StorageHost=127.0.0.1
StorageUser=root
`

// StartSlurm starts a real Slurm with accounting, whose partition batch has the one node s1.
// Settings are further lines of slurm.conf.
func StartSlurm(ctx context.Context, base *harness.Cluster, settings string) (*Cluster, error) {
	c := &Cluster{Cluster: base}
	for _, program := range []string{"slurmctld", "slurmd", "slurmdbd", "mariadbd"} {
		if _, err := exec.LookPath(program); err != nil {
			return c, fmt.Errorf("%w (Debian's packages slurm-wlm, slurmdbd and mariadb-server-core have it)", err)
		}
	}
	if err := c.create([]string{"s1"}); err != nil {
		return c, err
	}
	err := errors.Join(
		c.configureSlurm(fmt.Sprintf(oneNodeConf, CPUs, memoryMiB)+settings),
		os.WriteFile(c.Path("slurmdbd.conf"), fmt.Appendf(nil, slurmdbdConf, c.Dir), 0o600))
	if err != nil {
		return c, err
	}
	if err := c.startAccounting(ctx); err != nil {
		return c, err
	}
	return c, c.startSlurmDaemons(ctx, nil, "s1")
}

// StartSlurmWithGPUs starts a real Slurm without accounting. Node s1 has four GPUs of the type tesla,
// and s2 four of the type a100. On s2, jobs may open /dev/fuse and lock 4 MiB.
func StartSlurmWithGPUs(ctx context.Context, base *harness.Cluster) (*Cluster, error) {
	c := &Cluster{Cluster: base}
	if err := c.create([]string{"s1", "s2"}); err != nil {
		return c, err
	}
	taskPlugin, err := c.delegateCgroup()
	if err != nil {
		return c, err
	}
	gpu := c.Path("gpu")
	err = errors.Join(
		c.configureSlurm(fmt.Sprintf(gpuNodesConf, CPUs/2, memoryMiB)+taskPlugin+Eager),
		os.WriteFile(c.Path("gres.conf"), fmt.Appendf(nil, gresConf, gpu), 0o644),
		netns.Tool("", "touch", gpu+"0", gpu+"1", gpu+"2", gpu+"3"))
	if err != nil {
		return c, err
	}
	return c, c.startSlurmDaemons(ctx, []string{"sh", "-ec", prepareNode, c.Path("dev")}, "s1", "s2")
}

func (c *Cluster) configureSlurm(settings string) error {
	c.env = []string{"SLURM_CONF=" + c.Path("slurm.conf")}
	text := fmt.Sprintf(slurmConf, c.Dir) + settings + "\n"
	return errors.Join(
		netns.Tool(text, "install", "-m", "644", "/dev/stdin", c.Path("slurm.conf")),
		netns.Tool("", "install", "-d", c.Path("state"), c.Path("spool")))
}

// startSlurmDaemons starts each slurmd through the command wrapper, which may be nil.
func (c *Cluster) startSlurmDaemons(ctx context.Context, wrapper []string, nodes ...string) error {
	if err := c.daemon("slurmctld", "s1", "slurmctld", "-D"); err != nil {
		return err
	}
	for _, node := range nodes {
		if err := c.daemon("slurmd-"+node, node, slices.Concat(wrapper, []string{"slurmd", "-D"})...); err != nil {
			return err
		}
	}
	return c.awaitNodes(ctx, len(nodes))
}

// startAccounting starts slurmdbd and its database, without which sacct does not work.
func (c *Cluster) startAccounting(ctx context.Context) error {
	flags := []string{"--no-defaults", "--datadir=" + c.Path("db"), "--innodb-log-file-size=8M", "--innodb-flush-log-at-trx-commit=0", "--debug-no-sync"}
	err := c.network.Node("s1").Do(func() error { return netns.Tool("", "mariadb-install-db", append(flags, "--skip-test-db")...) })
	if err != nil {
		return err
	}
	err = c.daemon("mariadbd", "s1", slices.Concat([]string{"mariadbd"}, flags,
		[]string{"--user=root", "--skip-grant-tables", "--bind-address=127.0.0.1", "--socket=" + c.Path("db.sock")})...)
	if err != nil {
		return err
	}
	err = shopcluster.Await(ctx, "the database listens", func() bool {
		_, err := os.Stat(c.Path("db.sock"))
		return err == nil
	})
	if err != nil {
		return err
	}
	if err := c.daemon("slurmdbd", "s1", "slurmdbd", "-D"); err != nil {
		return err
	}
	return shopcluster.Await(ctx, "slurmdbd answers", func() bool {
		_, err := c.Shell(ctx, "", "sacctmgr -n list cluster")
		return err == nil
	})
}
