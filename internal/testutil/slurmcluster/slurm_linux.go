package slurmcluster

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"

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
SlurmdSpoolDir=%[1]s/spool
SlurmctldPidFile=%[1]s/slurmctld.pid
SlurmdPidFile=%[1]s/slurmd.pid
ProctrackType=proctrack/linuxproc
TaskPlugin=task/none
MpiDefault=none
MailProg=/bin/true
MessageTimeout=60
TCPTimeout=60
BatchStartTimeout=120
SelectType=select/cons_tres
SelectTypeParameters=CR_CPU_Memory
DefMemPerCPU=128
SlurmdParameters=config_overrides
AccountingStorageType=accounting_storage/slurmdbd
AccountingStorageHost=s1
NodeName=s1 CPUs=%[2]d RealMemory=%[3]d
PartitionName=batch Nodes=s1 Default=YES
%[4]s
`

const slurmdbdConf = `DbdHost=s1
SlurmUser=root
AuthType=auth/none
PidFile=%s/slurmdbd.pid
StorageType=accounting_storage/mysql
StorageHost=127.0.0.1
StorageUser=root
`

// StartSlurm starts a real Slurm with accounting, whose partition batch has the one node s1.
// Settings are further lines of slurm.conf. Call Close also after an error.
func StartSlurm(ctx context.Context, settings string) (*Cluster, error) {
	c := new(Cluster)
	for _, program := range []string{"slurmctld", "slurmd", "slurmdbd", "mariadbd"} {
		if _, err := exec.LookPath(program); err != nil {
			return c, fmt.Errorf("%w (Debian's packages slurm-wlm, slurmdbd and mariadb-server-core have it)", err)
		}
	}
	if err := c.create([]string{"s1"}); err != nil {
		return c, err
	}
	c.env = []string{"SLURM_CONF=" + c.path("slurm.conf")}
	err := errors.Join(
		netns.Tool(fmt.Sprintf(slurmConf, c.claim.Dir, CPUs, memoryMiB, settings), "install", "-m", "644", "/dev/stdin", c.path("slurm.conf")),
		os.WriteFile(c.path("slurmdbd.conf"), fmt.Appendf(nil, slurmdbdConf, c.claim.Dir), 0o600),
		netns.Tool("", "install", "-d", c.path("state"), c.path("spool")))
	if err != nil {
		return c, err
	}
	if err := c.startAccounting(ctx); err != nil {
		return c, err
	}
	if err := errors.Join(c.daemon("slurmctld", "s1", "slurmctld", "-D"), c.daemon("slurmd", "s1", "slurmd", "-D")); err != nil {
		return c, err
	}
	return c, c.awaitNodes(ctx, 1)
}

// startAccounting starts slurmdbd and its database, without which sacct does not work.
func (c *Cluster) startAccounting(ctx context.Context) error {
	flags := []string{"--no-defaults", "--datadir=" + c.path("db"), "--innodb-log-file-size=8M", "--innodb-flush-log-at-trx-commit=0", "--debug-no-sync"}
	err := c.network.Node("s1").Do(func() error { return netns.Tool("", "mariadb-install-db", append(flags, "--skip-test-db")...) })
	if err != nil {
		return err
	}
	err = c.daemon("mariadbd", "s1", slices.Concat([]string{"mariadbd"}, flags,
		[]string{"--user=root", "--skip-grant-tables", "--bind-address=127.0.0.1", "--socket=" + c.path("db.sock")})...)
	if err != nil {
		return err
	}
	err = shopcluster.Await(ctx, "the database listens", func() bool {
		_, err := os.Stat(c.path("db.sock"))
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
