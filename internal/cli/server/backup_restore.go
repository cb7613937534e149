package server

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/election/raft"
	"github.com/meros-project/meros/internal/base/shellword"
	"github.com/meros-project/meros/internal/cli/cmdutil"
	"github.com/meros-project/meros/master"
	"github.com/meros-project/meros/master/filestore"
)

// backupRestoreFlags are those of restore and copy. Node has the flags that they share with meros master.
type backupRestoreFlags struct {
	place       placeFlags
	node        masterNodeFlags
	isCopy      bool
	secrets     bool
	skipDamaged bool
}

func newBackupRestore() *cobra.Command {
	return new(backupRestoreFlags).command(&cobra.Command{
		Use:   "restore PLACE [ID]",
		Short: "Bring back a cluster whose masters are all gone",
		Long: `Restore the newest backup, or the one with this ID, for one master. Give the flags that this master runs
with. Then start it, and let the other masters join with empty directories. No former master may run.

The cluster keeps its identity and its CA, so slaves return with their tasks. It starts on hold: look at
meros status, and then run meros resume. For a rehearsal or for staging use meros backup copy instead.

Nothing is written until the backup has been verified, and an interrupted restore can be repeated.`,
		Example: "  meros backup restore /mnt/backups --key-file backup.key --work-dir /var/lib/meros-master --advertise 10.0.0.1:5050",
	})
}

func newBackupCopy() *cobra.Command {
	f := &backupRestoreFlags{isCopy: true}
	cmd := f.command(&cobra.Command{
		Use:   "copy PLACE [ID]",
		Short: "Make another cluster from a backup, for staging or a rehearsal",
		Long: `Make the first master of another cluster from the newest backup, or the one with this ID. Give the flags that
this master runs with. PLACE is only read.

The copy has the original's jobs, apps, roles, policy and files, and an identity and a CA of its own. It has
none of the original's slaves, tokens or pools, so it can run beside the original. It stays on hold until
meros resume.`,
		Example: "  meros backup copy /mnt/backups --key-file backup.key --work-dir /var/lib/meros-staging --advertise 10.0.1.1:5050",
	})
	cmd.Flags().BoolVar(&f.secrets, "secrets", false, "copy the stored secrets too, encrypted with a new key; off by default")
	return cmd
}

func (f *backupRestoreFlags) command(cmd *cobra.Command) *cobra.Command {
	cmd.Args, cmd.RunE = cmdutil.ArgsOfUse, f.run
	n, flags := &f.node, cmd.Flags()
	f.place.add(cmd)
	f.place.addKey(cmd)
	flags.BoolVar(&f.skipDamaged, "skip-damaged-files", false, "leave out the files of jobs whose copies are damaged; by default such a backup is refused")
	flags.StringVar(&n.workDir, "work-dir", "", "the master's work `directory`, which must have no log; required")
	flags.StringVar(&n.listen, "listen", "127.0.0.1:5050", "the master's `HOST:PORT`")
	flags.StringVar(&n.advertise, "advertise", "", "`HOST:PORT` at which others reach --listen; the same by default")
	flags.StringVar(&n.gossip.cluster, "cluster", "meros", "`name` of the cluster")
	flags.StringVar(&n.nodeID, "id", "", "the master's `id`; derived from its address by default")
	flags.StringSliceVar(&n.masters, "masters", nil, "`HOST:PORT` of every master, comma-separated, including this one; by default this one alone")
	flags.StringVar(&n.secretFile, "secret-file", "", "`file` with the secret of the --masters, if they are replicas; none by default")
	flags.StringVar(&n.creds.dir, "tls-dir", "", "`directory` for the master's credentials of the built-in CA; by default pki in --work-dir")
	flags.StringSliceVar(&n.creds.hosts, "tls-host", nil, "further `names` or IP addresses for its certificate; by default only the advertised one")
	flags.StringArrayVar(&n.access.secretKeys, "secret-key-file", nil, "`file` with the masters' key for stored secrets; by default they get a key in the credentials, or else in the registry")
	flags.StringVar(&n.files.store, "files", "", "the masters' `STORE`, into which the files of jobs go; by default a directory of this master")
	n.files.addCredentials(cmd)
	flags.StringSliceVar(&n.zk.address, "zk", nil, "empty or missing path on a ZooKeeper ensemble: `zk://USER:PASSWORD@HOST:PORT,.../PATH`, or file://PATH; by default the masters use Raft")
	n.zk.addSecurity(cmd)
	cmdutil.AddJSON(cmd)
	return cmd
}

func (f *backupRestoreFlags) run(cmd *cobra.Command, args []string) error {
	cfg, err := f.config(cmd)
	if err != nil {
		return err
	}
	n := &f.node
	opts := master.RestoreOptions{Secrets: f.secrets, SkipDamagedFiles: f.skipDamaged, Hosts: n.creds.hosts, CredentialsDir: n.creds.dir}
	if n.zk.enabled() {
		opts.CredentialsDir = cmp.Or(opts.CredentialsDir, filepath.Join(n.workDir, CredentialsDir))
	}
	if len(args) > 1 {
		opts.Backup = args[1]
	}
	if opts.From, err = f.place.open(args[0]); err != nil {
		return err
	}
	if opts.Key, err = f.place.key(); err != nil {
		return err
	}
	restore := meros.Restore
	if f.isCopy {
		restore = meros.Copy
	}
	restored, err := restore(cmd.Context(), cfg, opts)
	if err != nil {
		return cmp.Or(errors.Unwrap(err), err) // without the package's prefix, which the command adds too
	}
	if err := f.keepOwners(opts.From, cfg.Master.Files, restored); err != nil {
		return err
	}
	for _, warning := range restored.Warnings {
		cmdutil.PrintNotice(cmd.ErrOrStderr(), "warning: %s", warning)
	}
	if cmdutil.WantsJSON(cmd) {
		return cmdutil.PrintJSON(cmd.OutOrStdout(), restored)
	}
	for _, line := range f.nextSteps(restored) {
		cmdutil.PrintLine(cmd.OutOrStdout(), "%s", line)
	}
	return nil
}

func (f *backupRestoreFlags) config(cmd *cobra.Command) (cfg meros.Config, err error) {
	n := &f.node
	if n.workDir == "" {
		return cfg, cmdutil.BadFlag("work-dir", "", "is required: the work directory of the master")
	}
	if err := n.checkReplica(cmd); err != nil {
		return cfg, err
	}
	n.advertise = cmp.Or(n.advertise, n.listen)
	if err := cmp.Or(CheckAdvertised(n.advertise), cmdutil.CheckAddresses("masters", n.masters), n.zk.checkAddress()); err != nil {
		return cfg, err
	}
	switch {
	case len(n.masters) > 0 && !slices.Contains(n.masters, n.advertise):
		return cfg, cmdutil.BadFlag("masters", strings.Join(n.masters, ","), "must contain this master's own address "+n.advertise)
	case n.secretFile != "" && n.creds.dir != "":
		return cfg, cmdutil.BadFlag("tls-dir", n.creds.dir, "must not be set with --secret-file: a replica keeps its credentials in --work-dir")
	}
	cfg = meros.Config{NoSlave: true, NoConsole: true, Listen: n.listen, Advertise: n.advertise, Name: n.gossip.cluster,
		Masters: n.masters, SecretFile: n.secretFile}
	cfg.Master.Logger = slog.New(slog.NewTextHandler(cmd.ErrOrStderr(), nil)) // for the progress
	if err := errors.Join(n.access.configure(&cfg.Master), n.files.configure(&cfg.Master)); err != nil {
		return cfg, err
	}
	if n.zk.enabled() {
		cfg.Master.Election, err = n.zk.elector(n.workDir, cfg.Name, n.nodeID)
		return cfg, err
	}
	cfg.Raft = raft.Config{Dir: n.workDir, NodeID: n.nodeID}
	return cfg, nil
}

// keepOwners gives what root has written to the owners of the directories, as whom the masters run.
func (f *backupRestoreFlags) keepOwners(place, files filestore.Store, restored master.Restored) error {
	errs := []error{KeepOwner(f.node.workDir)}
	if f.node.creds.dir != "" {
		errs = append(errs, KeepOwner(f.node.creds.dir))
	}
	if dir, ok := files.(filestore.Dir); ok {
		errs = append(errs, keepOwnerBelow(string(dir), string(restored.ClusterID)))
	}
	if dir, ok := place.(filestore.Dir); ok && !f.isCopy {
		errs = append(errs, keepOwnerBelow(string(dir), "restores"))
	}
	return errors.Join(errs...)
}

func (f *backupRestoreFlags) nextSteps(restored master.Restored) []string {
	n, b := &f.node, restored.Backup
	done, start := "restored", "Start this master with its usual flags, unless it is waiting there. No former master may run."
	if f.isCopy {
		done, start = "copied", "Start this master with meros master and the same flags, without the original's --backup."
	}
	steps := []string{fmt.Sprintf("%s: backup %s, taken %s, as cluster %s", done, b.ID, b.Taken.Format(time.RFC3339), restored.ClusterID), start}
	if restored.Credentials != "" {
		steps = append(steps, "For an admin's login, run on its host: "+shellword.Join("meros", "ca", "recover", "--tls-dir", restored.Credentials))
	}
	switch {
	case n.secretFile != "":
		steps = append(steps, "Start the other replicas with empty work directories; they join by themselves.")
	case restored.Credentials != "":
		steps = append(steps, "Start further masters with empty work directories and a --join-token from: meros token create --join --group master")
	case n.zk.enabled():
		steps = append(steps, "Start the other masters with the same --zk and empty work directories.")
	default:
		steps = append(steps, "Start further masters with empty work directories, --new-member and a --token from: meros members --token")
	}
	return append(steps, "The cluster is on hold. Look at meros status, and then run: meros resume")
}
