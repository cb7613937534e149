package restore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/meros-project/meros/internal/api/fileserver"
	"github.com/meros-project/meros/internal/auth/ca"
	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/internal/storage/backups"
	"github.com/meros-project/meros/master/filestore"
	"github.com/meros-project/meros/master/internal/filecopies"
	"github.com/meros-project/meros/master/internal/items"
	"github.com/meros-project/meros/master/internal/secrets"
	"github.com/meros-project/meros/master/internal/snapshots"
	"github.com/meros-project/meros/master/internal/stores"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/keyvalue"
)

// copiedKinds are the items that a copy keeps. Others hold the original's keys and credentials, or name
// its machines.
var copiedKinds = []string{items.PolicyKind, items.FilesKind, "time-limits", "expired-frameworks", mastercore.UsageKind, mastercore.RunningTimeKind}

// FromBackup implements master.Restore.
func FromBackup(ctx context.Context, env Env, opts Options, target Target) (Result, error) {
	if opts.From == nil && !target.Copy {
		opts.From = env.Place
	}
	if env.Log == nil {
		env.Log = slog.New(slog.DiscardHandler)
	}
	r := &restoration{env: env, opts: opts, target: target}
	if env.ValueDir != "" {
		r.values.Files = stores.ScratchValues(filepath.Dir(filepath.Clean(env.ValueDir)), env.MemoryBudget)
		defer r.values.Files.Close()
	}
	steps := []func(context.Context) error{r.check, r.chooseBackup, r.chooseFileStore, r.readState, r.checkAbandoned,
		r.verifyFiles, r.prepareState, r.checkElector, r.write}
	for _, step := range steps {
		if err := step(ctx); err != nil {
			return Result{}, err
		}
	}
	return r.result, nil
}

// A restoration is one call of FromBackup. Only write changes anything.
type restoration struct {
	env    Env
	opts   Options
	target Target

	listing     backups.Listing
	backup      *backups.Backup
	files       filestore.Store // nil if the backup has no files
	state       *registry.State
	values      stores.Values   // of state
	credentials *ca.Recertified // nil without the built-in CA
	result      Result
}

func (r *restoration) warn(format string, args ...any) {
	r.result.Warnings = append(r.result.Warnings, fmt.Sprintf(format, args...))
}

func invalidRestore(format string, args ...any) error {
	return offer.Refuse(offer.ReasonInvalidField, fmt.Sprintf(format, args...))
}

func (r *restoration) check(context.Context) error {
	own := r.env.Place
	switch {
	case r.opts.From == nil:
		return invalidRestore("RestoreOptions.From: is required: the directory or bucket with the backups")
	case r.target.Seed == nil:
		return invalidRestore("RestoreTarget.Seed: is required")
	case r.target.Copy && own != nil && own.String() == r.opts.From.String():
		return invalidRestore("Config.Backups.Place %q: belongs to the original; give the copy another place, or none", own)
	}
	return errors.Join(offer.ValidateID("Config.ClusterName", r.env.ClusterName), ca.CheckAddress(r.env.Advertise))
}

func (r *restoration) chooseFileStore(context.Context) error {
	b := r.backup
	switch {
	case b.FilesOmitted:
		r.warn("backup %s was made without the files of jobs, which were in %s", b.ID, cmp.Or(b.FileStore, "the file store"))
	case b.FilesMissing > 0 || b.FilesError != "":
		r.warn("backup %s lacks some files of jobs, which the leader could not read", b.ID)
	}
	switch {
	case b.Files == 0:
	case r.env.Files != nil:
		r.files = r.env.Files
	case r.env.LocalFiles == "" || r.env.KeepsNoCopies && len(r.target.Masters) > 1:
		return invalidRestore("backup %s has files of jobs, which were in %s; name the new masters' file store with --files "+
			"(in Go: master.Config.Files)", b.ID, b.FileStore)
	default:
		r.files = filestore.Dir(r.env.LocalFiles)
		if b.FileStore != r.env.LocalFiles {
			r.warn("the files of jobs were in %s, and are now in %s; only if the masters have --files, run meros files move FROM TO", b.FileStore, r.files)
		}
	}
	return nil
}

func (r *restoration) readState(ctx context.Context) error {
	if err := r.backup.VerifyState(ctx); err != nil {
		return err
	}
	content, err := r.backup.State(ctx)
	if err != nil {
		return err
	}
	defer content.Close()
	if r.state, err = readSavedState(content, r.backup.ClusterID, r.backup.Reign, r.values.Backing()); err != nil {
		return fmt.Errorf("backup %s: read the registry: %w", r.backup.ID, err)
	}
	return nil
}

// maxNamedFiles is the most damaged files that an error or a warning names.
const maxNamedFiles = 5

// verifyFiles offers a way around damage, because all backups of a series share the copy of a file.
func (r *restoration) verifyFiles(ctx context.Context) error {
	b := r.backup
	damaged, err := b.DropDamagedFiles(ctx, backups.LogProgress(r.env.Log, "verifying the backup"))
	if len(damaged) == 0 {
		return err
	}
	named := damaged[0]
	for _, other := range damaged[1:min(len(damaged), maxNamedFiles)] {
		named = fmt.Errorf("%w; %w", named, other)
	}
	if !r.opts.SkipDamagedFiles {
		return fmt.Errorf("backup %s in %s cannot restore %d of its %d files of jobs: %w; to go on without them, "+
			"add --skip-damaged-files (in Go: RestoreOptions.SkipDamagedFiles)", b.ID, r.opts.From, len(damaged), b.Files, named)
	}
	r.warn("%d of the %d files of jobs are left out, so jobs that need them fail unless the file store still has them: %v", len(damaged), b.Files, named)
	return nil
}

// prepareState makes the saved state the start of the new cluster's log.
func (r *restoration) prepareState(ctx context.Context) error {
	saved := r.state.Items()
	var reached placeRecord
	if r.target.Copy {
		if err := r.dropSubscribers(); err != nil {
			return err
		}
		r.state.BecomeCopy(r.env.CopyID, func(it *registry.Item) bool { return slices.Contains(copiedKinds, it.Kind) })
	} else {
		reached = r.readRecords(ctx)
	}
	authority, err := r.newestAuthority(ctx, saved)
	if err != nil {
		return err
	}
	reached.NextSlave = max(reached.NextSlave, authority.backup.Head.NextSlave)
	reached.NextFramework = max(reached.NextFramework, authority.backup.Head.NextFramework)
	if err := r.certify(authority); err != nil {
		return err
	}
	if err := r.state.PutItems(laterSlaveChanges(authority)...); err != nil {
		return err
	}
	if err := r.forgetAbsentCopies(); err != nil {
		return err
	}
	if err := r.carrySecrets(saved); err != nil {
		return err
	}
	r.checkAddresses(authority)
	now := time.Now()
	if err := r.state.PutItems(expectMasters(len(r.backup.Head.Masters), r.target, now)...); err != nil {
		return err
	}
	err = r.state.Restore(registry.Restoration{
		Reign: registry.RestoredReign(max(r.backup.Reign, reached.Reign), now),
		Floor: registry.Counters{Slave: reached.NextSlave, Framework: reached.NextFramework},
		Hold:  &registry.Hold{Since: now, Saved: r.backup.Taken, Copy: r.target.Copy},
	})
	r.result.ClusterID = r.state.View().ClusterID()
	return err
}

// forgetAbsentCopies leaves out the former masters' copies of files, whose place the backup's files take.
// If the backup omits files, the operator brings the copies back instead.
func (r *restoration) forgetAbsentCopies() error {
	if r.backup.FilesOmitted {
		return nil
	}
	dir := r.env.LocalFiles
	if named, isDir := r.env.Files.(filestore.Dir); isDir { // so the command restores for an embedded node
		dir = string(named)
	}
	return r.state.PutItems(filecopies.ForRestore(r.state.Items(), dir, string(r.state.View().ClusterID()))...)
}

// carrySecrets makes the secrets among the saved items readable by the new master.
func (r *restoration) carrySecrets(saved *registry.Items) error {
	if r.target.Copy && !r.opts.Secrets {
		return nil
	}
	var seal []byte
	if r.credentials != nil {
		seal = r.credentials.Seal
	}
	former := secrets.KeysOf(r.backup.Head.SecretKeys, r.backup.Head.Seal, saved)
	present := secrets.KeysOf(r.env.SecretKeys, seal, r.state.Items())
	return r.state.PutItems(secrets.Carry(saved, former, present, r.target.Copy, r.warn)...)
}

// subscriberPrefix begins the keys with which Marathon's store names the URLs that get its events.
const subscriberPrefix = "callback/"

// dropSubscribers keeps a copy's Marathon from posting its events to the original's load balancers
// and monitors, which it would do even on hold.
func (r *restoration) dropSubscribers() error {
	view := r.state.View()
	for record := range view.Frameworks() {
		var changes []keyvalue.Change
		err := view.ScanStore(record.Framework.ID, func(e keyvalue.Entry) bool {
			url, isSubscriber := strings.CutPrefix(e.Key, subscriberPrefix)
			if isSubscriber && string(e.Value) == "{}" && strings.Contains(url, "://") {
				changes = append(changes, keyvalue.Change{Key: e.Key, Delete: true})
			}
			return true
		})
		if err != nil {
			return err
		}
		if len(changes) == 0 {
			continue
		}
		if err := changeSavedStore(r.state, record.Framework.ID, changes); err != nil {
			return fmt.Errorf("remove the event subscriptions of framework %q: %w", record.Framework.Name, err)
		}
		r.warn("the copy does not have the %d event subscriptions of framework %q", len(changes), record.Framework.Name)
	}
	return nil
}

// checkAddresses compares the new masters' addresses with those at which slaves look for the former ones.
func (r *restoration) checkAddresses(authority savedAuthority) {
	known := authority.state.Masters
	for _, m := range authority.backup.Head.Masters {
		known = ca.Union(known, []string{m.Address})
	}
	planned := ca.Union(r.target.Masters, []string{r.env.Advertise})
	shared := slices.DeleteFunc(planned, func(address string) bool { return !slices.Contains(known, address) })
	switch {
	case r.target.Copy && len(shared) > 0:
		r.warn("the original has a master at %s too; start the copy only where that address does not lead to the original", strings.Join(shared, ", "))
	case !r.target.Copy && len(shared) == 0:
		r.warn("slaves, frameworks and logins look for the masters at %s, and none of these addresses remains; "+
			"restart slaves and frameworks with --master %s", strings.Join(known, ", "), r.env.Advertise)
	}
}

// checkElector keeps the state of a cluster with TLS out of a ZooKeeper path that any client may read.
func (r *restoration) checkElector(ctx context.Context) error {
	elector, ok := r.env.Election.(interface{ CheckCredentials(context.Context) error })
	usesTLS := r.env.TLS || r.credentials != nil
	if !ok || !usesTLS {
		return nil
	}
	return elector.CheckCredentials(ctx)
}

func (r *restoration) write(ctx context.Context) error {
	if r.target.Begin != nil {
		if err := r.target.Begin(); err != nil {
			return err
		}
	}
	view := r.state.View()
	if r.files != nil {
		progress := backups.LogProgress(r.env.Log, "restoring the backup")
		if err := r.backup.RestoreFiles(ctx, r.files, string(view.ClusterID()), progress); err != nil {
			return err
		}
		if err := fileserver.WriteMarker(ctx, r.files, string(view.ClusterID())); err != nil { // or no further master would copy them
			return fmt.Errorf("restore the files to %s: %w", r.files, err)
		}
	}
	if r.credentials != nil {
		if err := r.credentials.Write(r.opts.CredentialsDir); err != nil {
			return fmt.Errorf("write the master's credentials: %w", err)
		}
		r.result.Credentials = r.opts.CredentialsDir
	}
	if r.target.Copy {
		return r.target.Seed(ctx, r.backup.Index, snapshots.Of(view))
	}
	r.writeRecord(ctx, view.Header())
	err := r.target.Seed(ctx, r.backup.Index, snapshots.Of(view))
	if err != nil { // or a restore that fails again and again would drive the counters up without end
		_ = r.opts.From.Delete(ctx, placeRecordKey(view.Header()))
	}
	return err
}
