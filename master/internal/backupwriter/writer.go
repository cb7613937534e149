package backupwriter

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"slices"
	"sync/atomic"
	"time"

	"github.com/meros-project/meros/internal/api/fileserver"
	"github.com/meros-project/meros/internal/base/goexit"
	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/internal/storage/backups"
	"github.com/meros-project/meros/master/internal/duty"
	"github.com/meros-project/meros/master/internal/items"
	"github.com/meros-project/meros/master/internal/snapshots"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/keyvalue"
)

// A backupWriter writes and deletes the backups of one epoch, one at a time.
type backupWriter struct {
	term       *duty.Term
	env        Env
	cfg        Settings
	recipients backups.Recipients
	series     backupSeries
	listing    backups.Listing // the last one
	// inherited has the IDs of other series' backups in the first listing, and is nil before it.
	inherited map[string]bool
	// replaceLast is true from the loss of the last backup until the next is written.
	replaceLast bool
	// stateFirst is true after files have left an attempt no room to finish. The next copies none.
	stateFirst bool
	rival      atomic.Pointer[backups.Info]  // see noteRival; nil without one
	moved      atomic.Pointer[offer.Problem] // nil unless this leader has another place than the last
	// sharer is a backup of another cluster that the last listing had beside this one's, or nil.
	sharer atomic.Pointer[backups.Info]
	// scanLimit is the time for finding the pinned files; zero until a scan has needed more than its budget.
	scanLimit time.Duration
	progress  atomic.Value // a backupProgress, which is zero unless a backup is being written
}

// A backupProgress counts the files of the backup that is being written.
type backupProgress struct {
	began       time.Time
	done, total int
}

func newBackupWriter(cfg Settings, env Env, term *duty.Term) *backupWriter {
	recipients, _ := backups.ParseRecipients(cfg.Keys) // Validate has checked them
	return &backupWriter{term: term, env: env, cfg: cfg, recipients: recipients}
}

// confirm proves that this master still leads in this epoch, and has applied all that is committed.
func (w *backupWriter) confirm(ctx context.Context) error {
	return w.term.Commit(ctx, &registry.Confirm{})
}

// takeUpSeries continues the series, or begins one. It fails until the registry has the built-in CA.
func (w *backupWriter) takeUpSeries(ctx context.Context) error {
	series := w.recordedSeries()
	if series.Name == "" {
		series = backupSeries{Name: backups.NewName(time.Now()), Cluster: w.term.Cluster, Salt: []byte(rand.Text())}
	}
	series.Reign = w.term.Reign
	if err := w.saveSeries(ctx, series); err != nil {
		return err
	}
	if !w.env.Identity.BuiltIn() {
		return nil
	}
	_, _, err := w.env.Authority()
	return err
}

// readPlace returns the backups of this series, and compares them with the log. It refuses
// the place of another cluster.
func (w *backupWriter) readPlace(ctx context.Context) ([]backups.Info, error) {
	ctx, place, stop := backups.Supervise(ctx, w.cfg.Place)
	defer stop()
	listing, err := backups.List(ctx, place)
	if err == nil {
		err = listing.CheckOwner(string(w.term.Cluster))
	}
	if err != nil {
		return nil, withStall(ctx, err)
	}
	w.noteSharer(listing.Backups)
	w.noteRival(listing.Backups)
	existing := listing.InSeries(w.series.Name)
	if err := w.compareWithLog(ctx, existing); err != nil {
		return nil, err
	}
	w.listing = listing
	return existing, nil
}

// checkPlace reads the place again if its lists have changed. Failures are left to Service.Run and
// to the next backup.
func (w *backupWriter) checkPlace(ctx context.Context) {
	outdated := make(chan bool, 1)
	listing := w.listing
	limited, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	go goexit.Notify(func() { outdated <- listing.Outdated(limited, w.cfg.Place) }, w.env.Exited)
	listed := slices.ContainsFunc(w.listing.Backups, func(i backups.Info) bool { return i.ID == w.series.Last.ID })
	select {
	case <-ctx.Done(): // a custom store may ignore that, and must not keep the master from stopping
	case changed := <-outdated:
		if changed || !listed {
			_, _ = w.readPlace(ctx) // it takes a round trip for each backup, and bounds silence itself
		}
	}
}

// requireSamePlace keeps a backup's list from going to another disk than its state did.
func (w *backupWriter) requireSamePlace(ctx context.Context) error {
	last := w.series.Last.ID
	w.checkPlace(ctx)
	if w.series.Last.ID != last {
		return errors.New("it was emptied, mounted or unmounted during the backup")
	}
	return nil
}

func (w *backupWriter) noteSharer(all []backups.Info) {
	var sharer *backups.Info
	if n := slices.IndexFunc(all, func(i backups.Info) bool { return i.ClusterID != string(w.term.Cluster) }); n >= 0 {
		sharer = new(all[n])
	}
	w.sharer.Store(sharer)
}

// withStall replaces "context canceled" by the reason.
func withStall(ctx context.Context, err error) error {
	if err != nil && ctx.Err() != nil {
		return fmt.Errorf("%w: %w", context.Cause(ctx), err)
	}
	return err
}

func (w *backupWriter) write(ctx context.Context, reason string, forgetMissing bool) (backups.Info, error) {
	existing, err := w.readPlace(ctx)
	if err != nil {
		return backups.Info{}, err
	}
	_ = w.prune(ctx, forgetMissing) // for room; the one after the attempt reports a failure
	info, err := w.writeObjects(ctx, reason)
	if err != nil {
		return backups.Info{}, fmt.Errorf("%s: %w", w.cfg.Place, err)
	}
	if err := w.remember(ctx, info, forgetMissing); err != nil {
		return backups.Info{}, err
	}
	if len(existing) == 0 { // another cluster may have found the place empty too
		_, _ = w.readPlace(ctx) // the next backup reports a failure
		w.replaceLast = false   // a place that keeps nothing gets no more than its schedule
	}
	return info, nil
}

func (w *backupWriter) writeObjects(ctx context.Context, reason string) (backups.Info, error) {
	if err := w.confirm(ctx); err != nil {
		return backups.Info{}, err
	}
	view, index := w.env.Registry()
	info := backups.Info{Series: w.series.Name, Cluster: w.env.ClusterName, ClusterID: string(w.term.Cluster),
		Reign: view.Header().Reign, Index: index, Level: view.Header().Level, Taken: time.Now().UTC().Truncate(time.Millisecond),
		Reason: reason, Authority: caStateVersion(view.Items()), SecretsTag: w.secretsTag(), FilesOmitted: w.cfg.OmitFiles}
	head, err := w.head(ctx, view)
	if err != nil {
		return backups.Info{}, err
	}
	w.progress.Store(backupProgress{began: info.Taken})
	defer w.progress.Store(backupProgress{})
	files := w.pinFiles(ctx, view)
	files.noRoom = w.stateFirst

	ctx, place, stop := backups.Supervise(ctx, w.cfg.Place)
	defer stop()
	out := backups.NewWriter(place, w.recipients, w.series.Salt, info)
	// This is the view's last use, so the state that it holds can be freed while files are copied.
	err = out.WriteState(ctx, snapshots.Of(view))
	if err == nil {
		err = files.copyTo(ctx, out, w.reportProgress(info.Taken, len(files.objects)))
	}
	if err == nil {
		err = w.requireSamePlace(ctx)
	}
	if err == nil { // a later leader would have deleted these objects as abandoned
		err = w.confirm(ctx)
	}
	if err == nil {
		info, err = out.Finish(ctx, head)
	}
	w.stateFirst = err != nil && out.FilledPlace()
	return info, withStall(ctx, err)
}

// reportProgress returns a function that shows the count of files in the status and in the log.
func (w *backupWriter) reportProgress(began time.Time, files int) backups.Progress {
	w.progress.Store(backupProgress{began: began, total: files})
	log := backups.LogProgress(w.term.Log, "writing a backup")
	return func(done, total int) {
		w.progress.Store(backupProgress{began: began, done: done, total: total})
		log(done, total)
	}
}

// secretsTag is empty unless the masters are replicas.
func (w *backupWriter) secretsTag() string {
	if replicas := w.env.Identity.Replicas(); replicas != nil {
		return backups.SecretsTag(w.series.Salt, replicas.Secrets)
	}
	return ""
}

// caStateVersion returns the version of the built-in CA's state, and zero without one.
func caStateVersion(table *registry.Items) int64 {
	var state struct{ Version int64 }
	items.Get(table, items.AuthorityKind, "", &state)
	return state.Version
}

func (w *backupWriter) head(ctx context.Context, view *registry.View) (backups.Head, error) {
	head := backups.Head{NextSlave: view.Header().NextSlave, NextFramework: view.Header().NextFramework, FileStore: w.env.FileStore}
	if it, found := view.Items().Get(items.AuthorityKind, ""); found && w.env.Identity.BuiltIn() {
		head.Authority = it.Value
		head.Seal = w.env.Identity.Seal()
	}
	for _, key := range w.env.SecretKeys {
		head.SecretKeys = append(head.SecretKeys, key)
	}
	if replicas := w.env.Identity.Replicas(); replicas != nil {
		head.Names = replicas.Names
		head.SecretDigests = backups.SecretDigests(replicas.Secrets)
	}
	members, err := w.env.Members(ctx)
	if err != nil {
		return head, fmt.Errorf("list the masters: %w", err)
	}
	for _, member := range members {
		head.Masters = append(head.Masters, backups.Master{ID: member.ID, Address: member.Address})
	}
	head.Volumes, head.AbsentSlaves = volumesForBackup(w.term.View(ctx))
	return head, nil
}

// volumesForBackup also counts the slaves that have not reported their volumes to this leader.
func volumesForBackup(view *mastercore.View) (volumes []backups.Volume, absent int) {
	for slave := range view.Slaves() {
		if slave.State == mastercore.SlaveGone {
			continue
		}
		if slave.FirstRegistered.IsZero() {
			absent++
		}
		for _, r := range slave.Resources.Volumes() {
			volume := backups.Volume{ID: r.Volume.ID, Role: r.Role(), Slave: string(slave.ID), Hostname: slave.Hostname,
				MiB: int64(r.Scalar.Float()), Labels: map[string]string{}}
			for _, reservation := range r.Reservations {
				for _, label := range reservation.Labels {
					volume.Labels[label.Key] = label.Value
				}
			}
			volumes = append(volumes, volume)
		}
	}
	return volumes, absent
}

// pinnedFiles is the part of the file store that one backup needs.
type pinnedFiles struct {
	server  *fileserver.Server
	objects map[string]int64
	err     error // why objects is incomplete
	// budget bounds the time for copying, so that a large store does not hold up backups of the state.
	// The next backup goes on where this one stopped.
	budget time.Duration
	noRoom bool // for new copies
}

var errCopyPostponed = errors.New("they have not all been copied yet")

// maxScanLimit bounds how long a slow file store can delay a backup of the state.
const maxScanLimit = 12 * time.Hour

// pinFiles finds the files that a view refers to. Each scan reads large trees again, so one that runs
// out of time doubles the limit for the next.
func (w *backupWriter) pinFiles(ctx context.Context, view *registry.View) pinnedFiles {
	if w.cfg.OmitFiles {
		return pinnedFiles{}
	}
	server := w.env.Files()
	if server == nil { // the epoch has ended
		return pinnedFiles{err: w.env.NotLeading()}
	}
	files := pinnedFiles{server: server, budget: max(w.cfg.Every/2, time.Minute)}
	limit := max(files.budget, w.scanLimit)
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	var unread error
	files.objects, files.err = files.server.PinnedObjects(ctx, func(value func([]byte)) {
		for r := range view.Frameworks() {
			unread = cmp.Or(unread, view.ScanStore(r.Framework.ID, func(e keyvalue.Entry) bool {
				value(e.Value)
				return true
			}))
		}
	})
	if files.err != nil && errors.Is(ctx.Err(), context.DeadlineExceeded) {
		w.scanLimit = min(2*limit, maxScanLimit)
		files.err = fmt.Errorf("finding them in the file store took more than %v; the next backup allows %v", limit, max(limit, w.scanLimit))
	}
	files.err = cmp.Or(files.err, unread)
	return files
}

func (p pinnedFiles) copyTo(ctx context.Context, out *backups.Writer, progress backups.Progress) error {
	if p.err != nil {
		out.Lack(0, p.err)
	}
	deadline := time.Now().Add(p.budget)
	files := make([]backups.File, 0, len(p.objects))
	for _, key := range slices.Sorted(maps.Keys(p.objects)) {
		size := p.objects[key]
		open := func() (io.ReadCloser, int64, error) {
			if p.noRoom {
				return nil, 0, errors.New("the place refused them in the last attempt, and may be full")
			}
			if time.Now().After(deadline) {
				return nil, 0, errCopyPostponed
			}
			return p.server.OpenObject(ctx, key, size)
		}
		files = append(files, backups.File{Key: key, Size: size, Open: open})
	}
	return out.AddFiles(ctx, progress, files...)
}

// prune deletes what failed attempts have left, and this series' expired backups. None expires on hold.
func (w *backupWriter) prune(ctx context.Context, forgetMissing bool) error {
	if w.cfg.Keep < 0 {
		return nil
	}
	ctx, place, stop := backups.Supervise(ctx, w.cfg.Place)
	defer stop()
	retention := backups.Retention{Keep: w.cfg.Keep, Days: w.cfg.KeepDays}
	if !forgetMissing {
		retention.Missing = w.series.Missing.ID
	}
	if w.env.Items.Current().OnHold() {
		retention.Keep = math.MaxInt
	}
	deleted, err := backups.Prune(ctx, place, w.series.Name, retention, func() error { return w.confirm(ctx) })
	for _, info := range deleted {
		w.term.Log.Info("deleted an old backup", "backup", info.ID)
	}
	return withStall(ctx, err)
}
