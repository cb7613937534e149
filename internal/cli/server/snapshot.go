package server

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/election/raft"
	"github.com/meros-project/meros/election/zookeeper"
	"github.com/meros-project/meros/internal/base/shellword"
	"github.com/meros-project/meros/internal/cli/cmdutil"
	"github.com/meros-project/meros/internal/storage/snapshotfile"
	"github.com/meros-project/meros/master"
	"github.com/meros-project/meros/master/client"
)

func newSnapshot() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "snapshot",
		Short: "Save the cluster's state to a file, or restore a cluster from one",
		Long: `Save the cluster's replicated state to a file, or restore a cluster from one after a disaster.
A snapshot lacks the built-in CA's key and the files of jobs; meros backup has those too.
Snapshots work with any election backend. To move a cluster to another backend, or from meros dev to masters:

  meros snapshot save FILE                           from the running masters
  (stop all of them; slaves and tasks keep running)
  meros snapshot restore FILE --work-dir EMPTY ...   for one new master
  meros master --work-dir EMPTY ...                  the others join it, see meros members --help
or, for masters that use ZooKeeper:
  meros snapshot restore FILE --zk zk://H1,H2/EMPTY
  meros master --zk zk://H1,H2/EMPTY ...             each of them
and then:
  meros resume`,
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) > 0 {
				return cmdutil.Usagef("snapshot: argument %q: must be save or restore", args[0])
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	cmd.AddCommand(newSnapshotSave(), newSnapshotRestore())
	return cmd
}

// oneFile asks for one argument, the file.
func oneFile(cmd *cobra.Command, args []string) error {
	if len(args) != 1 || args[0] == "" {
		return cmdutil.Usagef("snapshot %s: %d arguments: exactly one is required, the file", cmd.Name(), len(args))
	}
	return nil
}

func newSnapshotSave() *cobra.Command {
	f := &cmdutil.MasterFlags{}
	cmd := &cobra.Command{
		Use:   "save FILE",
		Short: "Save the cluster's state to a new file",
		Long: `Save the cluster's replicated state to a new file: its identity, slaves, frameworks and their stores, roles
and quotas. Tasks are not included, because slaves report them. On success the file is complete and flushed to disk.`,
		Args: oneFile,
		RunE: func(cmd *cobra.Command, args []string) error { return saveSnapshot(cmd, f, args[0]) },
	}
	f.Add(cmd)
	cmdutil.AddJSON(cmd)
	return cmd
}

func saveSnapshot(cmd *cobra.Command, f *cmdutil.MasterFlags, path string) error {
	if _, err := os.Lstat(path); err == nil {
		return fmt.Errorf("%s already exists, and is not replaced", path)
	}
	var about election.Saved
	err := f.With(func(c *client.Client) error {
		return c.Stream(cmd.Context(), "POST", "/snapshot", nil, func(r io.Reader) (err error) {
			about, err = snapshotfile.Keep(path, r)
			return err
		})
	})
	if err != nil {
		return err
	}
	return cmdutil.PrintResult(cmd, snapshotReport(about), "saved: %s", describe(about))
}

// snapshotReport is describe for --json.
func snapshotReport(about election.Saved) map[string]any {
	return map[string]any{"cluster_id": about.ClusterID, "reign": about.Reign, "entry": about.Index, "taken": about.Taken}
}

func describe(about election.Saved) string {
	return fmt.Sprintf("cluster %s, reign %d, entry %d, taken %s", about.ClusterID, about.Reign, about.Index, about.Taken.Format(time.RFC3339))
}

type restoreFlags struct {
	workDir, advertise, id, cluster string
	zk                              zkFlags
	pauseBatch                      bool
}

func newSnapshotRestore() *cobra.Command {
	f := &restoreFlags{}
	cmd := &cobra.Command{
		Use:   "restore FILE",
		Short: "Restore a cluster from a saved file",
		Long: `Restore a snapshot into an empty work directory or, with --zk, an empty path on a ZooKeeper ensemble.

The restored cluster keeps its identity. Its leader epoch (reign) and ID counters advance past any value that the old
cluster could have reached, so slaves return to it with their tasks. Changes made after the snapshot are lost. Make sure
that no old master runs, or ever starts again with its old work directory.

The cluster starts on hold: look at meros status, cancel the batch jobs that have finished since the snapshot, and
then run meros resume.

Start the master with the same address, and let others join: see meros members --help. On ZooKeeper start all of them, each with an empty
work directory. For a node that a program embeds, --work-dir is the directory "master" in its Config.Dir.`,
		Args: oneFile,
		RunE: func(cmd *cobra.Command, args []string) error { return f.restore(cmd, args[0]) },
	}
	flags := cmd.Flags()
	flags.StringVar(&f.workDir, "work-dir", "", "empty or missing `directory` for the master's log; this or --zk is required")
	flags.StringVar(&f.advertise, "advertise", "127.0.0.1:5050", "`HOST:PORT` of the master, as others will reach it: what its --advertise or --listen will be")
	flags.StringVar(&f.id, "id", "", "the master's `id`; derived from its address by default")
	flags.StringVar(&f.cluster, "cluster", "meros", "`name` of the cluster; snapshots of other clusters are refused")
	flags.StringSliceVar(&f.zk.address, "zk", nil, "empty or missing path on a ZooKeeper ensemble: `zk://USER:PASSWORD@HOST:PORT,.../PATH`, or file:// and the path of a file that contains it; none by default")
	flags.BoolVar(&f.pauseBatch, "pause-batch", false, "keep the batch queue paused after meros resume, until meros batch resume")
	f.zk.addSecurity(cmd)
	cmdutil.AddJSON(cmd)
	return cmd
}

func (f *restoreFlags) restore(cmd *cobra.Command, path string) error {
	if f.zk.enabled() || f.zk.tls.Set() {
		return f.restoreZK(cmd, path)
	}
	if f.workDir == "" {
		return cmdutil.BadFlag("work-dir", "", "is required: an empty directory; or --zk")
	}
	if err := CheckAdvertised(f.advertise); err != nil {
		return err
	}
	return f.takeUp(path, func(saved election.Saved, state election.Snapshot) error {
		self, err := raft.Seed(raft.Config{Dir: f.workDir, Cluster: f.cluster, NodeID: f.id}, f.advertise, saved.Index, state)
		if err = errors.Join(err, KeepOwner(f.workDir)); err != nil {
			return err
		}
		report := snapshotReport(saved)
		report["master_id"] = self.ID
		warnIfSecured(cmd, state)
		return cmdutil.PrintResult(cmd, report, "restored: %s; %s; %s", describe(saved), startAdvice(self, f.workDir), resumeAdvice)
	})
}

const resumeAdvice = "the cluster is on hold: look at meros status, and then run meros resume"

// startAdvice gives no whole command, because a snapshot does not say how its masters were started.
func startAdvice(self election.Peer, workDir string) string {
	advice := fmt.Sprintf("start the master %s at %s as usual, with %s", self.ID, self.Address, shellword.Join("--work-dir", workDir))
	if dir, _ := filepath.Abs(workDir); filepath.Base(dir) == "master" {
		advice += " or, in a program that embeds a node, with Config.Dir " + strconv.Quote(filepath.Dir(dir))
	}
	return advice
}

func hasAuthority(state election.Snapshot) bool {
	s, ok := state.(interface{ HasAuthority() bool })
	return ok && s.HasAuthority()
}

// warnIfSecured names the further steps that a cluster with the built-in CA needs.
func warnIfSecured(cmd *cobra.Command, state election.Snapshot) {
	if !hasAuthority(state) {
		return
	}
	out := cmd.ErrOrStderr()
	cmdutil.PrintNotice(out, "warning: before you start a master, copy its pki directory into its work directory; without that it has no TLS")
	cmdutil.PrintNotice(out, "warning: the policy and the tokens are those of the snapshot: repeat every revocation and removal of a tenant since then")
}

// takeUp hands on what a file holds, if it is this cluster's.
func (f *restoreFlags) takeUp(path string, to func(election.Saved, election.Snapshot) error) error {
	saved, state, err := master.TakeUp(path, f.pauseBatch)
	if err != nil {
		return err
	}
	defer state.Release()

	if saved.Cluster != f.cluster {
		return fmt.Errorf("%s is of cluster %q, --cluster is %q", path, saved.Cluster, f.cluster)
	}
	return to(saved, state)
}

// zkPatience is for an ensemble that does not answer.
const zkPatience = 30 * time.Second

func (f *restoreFlags) restoreZK(cmd *cobra.Command, path string) error {
	for _, other := range []string{"work-dir", "advertise", "id"} {
		if cmd.Flags().Changed(other) {
			return cmdutil.Usagef("--%s: must not be set with --zk: it applies to Raft masters only", other)
		}
	}
	config, err := f.zk.config(f.cluster)
	if err != nil {
		return err
	}
	return f.takeUp(path, func(saved election.Saved, state election.Snapshot) error {
		ctx, cancel := context.WithTimeout(cmd.Context(), zkPatience)
		defer cancel()
		elector, err := zookeeper.New(config)
		if err != nil {
			return err
		}
		if hasAuthority(state) {
			if err := elector.CheckCredentials(ctx); err != nil {
				return err
			}
		}
		if err := elector.Seed(ctx, saved.Index, state); err != nil {
			return err
		}
		warnIfSecured(cmd, state)
		return cmdutil.PrintResult(cmd, snapshotReport(saved), "restored: %s; start the masters with --zk and empty work directories; %s", describe(saved), resumeAdvice)
	})
}
