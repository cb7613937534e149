package master

import (
	"cmp"
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/meros-project/meros/internal/api/masterhttp"
	"github.com/meros-project/meros/internal/api/metrics"
	"github.com/meros-project/meros/internal/storage/backups"
	"github.com/meros-project/meros/master/filestore"
	"github.com/meros-project/meros/master/internal/items"
	"github.com/meros-project/meros/offer"
)

// Backups configures the backups that the leader writes: on a schedule, on request, and after the
// built-in CA has changed or a token was revoked. Package master/backup reads them; see docs/backups.md.
// All masters need the same settings. The zero value writes none.
//
// A node of package meros founds no cluster while its place holds backups. A Master that is used
// without one does not check that.
type Backups struct {
	// Place is a directory that all masters share, or a bucket; see package filestore. It belongs to
	// one cluster. Required with any other field.
	Place filestore.Store
	// Keys are 1 to 16 public keys of age, "age1...". The private key of any one of them decrypts a
	// backup, and so gives the CA's key and all stored secrets. Required with Place.
	Keys []string
	// Every is the time between two scheduled backups, at least a second. Defaults to an hour.
	Every time.Duration
	// Keep is how many of the newest scheduled backups stay, and as many for each other reason. If it
	// is negative, no backup is ever deleted. Defaults to 24.
	Keep int
	// KeepDays is for how many days the last backup of the day stays too. Negative means none.
	// Defaults to 14.
	KeepDays int
	// OmitFiles leaves out the files of jobs, for a file store with backups of its own. Defaults to false.
	OmitFiles bool
}

// BackupInfo describes a backup: its ID, cluster, time, reason and sizes. It is backup.Info.
type BackupInfo = backups.Info

func (b Backups) validate() error {
	bad := func(field, problem string) error {
		return offer.Refuse(offer.ReasonInvalidField, "master: Config.Backups."+field+problem)
	}
	if b.Place == nil {
		tuned := b.Every != 0 || b.Keep != 0 || b.KeepDays != 0 || b.OmitFiles
		if tuned || len(b.Keys) > 0 {
			return bad("Place", " nil: is required when another field of Backups is set")
		}
		return nil
	}
	if _, err := backups.ParseRecipients(b.Keys); err != nil {
		return bad("Keys", ": "+err.Error())
	}
	switch {
	case b.Place.String() == "":
		return bad("Place", ` "": must be a directory or a bucket`)
	case b.Every != 0 && b.Every < time.Second:
		return bad("Every", fmt.Sprintf(" %v: must be at least 1s", b.Every))
	case b.Keep > backups.MaxKeep:
		return bad("Keep", fmt.Sprintf(" %d: must be at most %d, or negative to keep all", b.Keep, backups.MaxKeep))
	case b.KeepDays > backups.MaxKeep:
		return bad("KeepDays", fmt.Sprintf(" %d: must be at most %d", b.KeepDays, backups.MaxKeep))
	}
	return nil
}

func (b Backups) withDefaults() Backups {
	b.Every = cmp.Or(b.Every, time.Hour)
	b.Keep = cmp.Or(b.Keep, 24)
	b.KeepDays = cmp.Or(b.KeepDays, 14)
	return b
}

// Backup writes a backup to Config.Backups.Place, with everything that was committed before the call.
// If files of jobs cannot be read it still succeeds, and sets FilesError. It refuses with
// offer.ReasonNotLeader on a follower, and with ReasonUnsupported without a place. The backup goes on
// if ctx ends.
func (m *Master) Backup(ctx context.Context) (BackupInfo, error) {
	info, err := m.backups.request(ctx, backups.ReasonRequest)
	if err != nil {
		return info, fmt.Errorf("master: write a backup: %w", err)
	}
	return info, nil
}

// A backupService is a master's side of backups, across its epochs.
type backupService struct {
	m        *Master
	schedule atomic.Pointer[backupSchedule] // of the last epoch; nil without a place

	mu sync.Mutex
	// idleReign is another master's epoch that has not taken up the series, as seen since idleSince.
	idleReign uint64
	idleSince time.Time
}

// prepare must precede the epoch's publication, so that a leader can always take a request.
func (s *backupService) prepare(ep *epoch) {
	if s.m.cfg.Backups.Place != nil {
		s.schedule.Store(newBackupSchedule(newBackupWriter(ep)))
	}
}

// lead writes backups until ctx ends with the epoch.
func (s *backupService) lead(ctx context.Context) {
	if schedule := s.schedule.Load(); schedule != nil {
		s.m.wg.Go(func() { schedule.run(ctx) })
	}
}

// current returns nil unless this master leads and has a place.
func (s *backupService) current() *backupSchedule {
	if schedule := s.schedule.Load(); schedule != nil && schedule.writer.ep == s.m.current.Load() {
		return schedule
	}
	return nil
}

func (s *backupService) request(ctx context.Context, reason string) (BackupInfo, error) {
	if s.m.cfg.Backups.Place == nil {
		return BackupInfo{}, offer.Refuse(offer.ReasonUnsupported,
			"the cluster has no place for backups: start every master with --backup and --backup-key (in Go: Config.Backups)")
	}
	schedule := s.current()
	if schedule == nil {
		return BackupInfo{}, s.m.notLeading()
	}
	return schedule.request(ctx, reason)
}

// noteRevokedToken asks for a backup without waiting for it, so that a restore does not revive the token.
func (s *backupService) noteRevokedToken() {
	if schedule := s.current(); schedule != nil {
		select {
		case schedule.revocations <- struct{}{}:
		default:
		}
	}
}

// forcedRetireWait keeps a broken place from delaying the answer to a stolen key.
const forcedRetireWait = 5 * time.Second

// awaitRotation returns once a backup has the rotated CA. A cluster that was restored from an earlier
// one could not verify any certificate that is in use after the retirement.
func (s *backupService) awaitRotation(ctx context.Context, force bool) error {
	state, _, err := s.m.authority()
	rotated := err == nil && len(state.Roots) > 1
	if !rotated || !s.status().CAPending {
		return nil
	}
	if force {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, forcedRetireWait)
		defer cancel()
	}
	switch _, err := s.request(ctx, backups.ReasonChange); {
	case err == nil:
		return nil
	case force:
		s.m.log.Warn("retiring the previous CA although no backup has the new one", "err", err)
		return nil
	case s.current() == nil:
		return s.m.notLeading()
	default:
		return offer.Refuse(offer.ReasonInUse, fmt.Sprintf("no backup has the new CA yet: %v; repair that and try again, or use --force", err))
	}
}

func (s *backupService) status() masterhttp.BackupStatus {
	schedule := s.current()
	if schedule == nil {
		return masterhttp.BackupStatus{}
	}
	last := schedule.snapshot().last
	return masterhttp.BackupStatus{Configured: true, LastID: last.ID, LastTaken: last.Taken,
		CAPending: caStateVersion(s.m.items.Current()) != last.Authority}
}

func (s *backupService) source() masterhttp.BackupSource {
	return masterhttp.BackupSource{Status: s.status, Create: func(ctx context.Context) (any, error) { return s.m.Backup(ctx) }}
}

func (s *backupService) figures() []metrics.Figure {
	last := s.status().LastTaken
	if last.IsZero() {
		return nil
	}
	return []metrics.Figure{{Name: "meros_master_backup_last_timestamp_seconds", Value: float64(last.Unix()),
		Help: "Unix time at which the newest backup was taken. Only a leader that knows of a backup has it."}}
}

func (s *backupService) problems() []offer.Problem {
	if schedule := s.current(); schedule != nil {
		return schedule.problems()
	}
	if s.m.cfg.Backups.Place == nil {
		return nil
	}
	since, idle := s.leaderIdleSince()
	if !idle || time.Since(since) < time.Minute {
		return nil
	}
	return []offer.Problem{{Code: "backup-unconfigured", Kind: "cluster", Since: since,
		Message: "writes no backups: master " + s.m.advertise + " has a place for them, but the leader has none",
		Advice:  "Start every master with the same --backup and --backup-key."}}
}

// leaderIdleSince reports whether the leader has left the series alone. One with a place records its
// epoch there first of all.
func (s *backupService) leaderIdleSince() (since time.Time, idle bool) {
	view := s.m.fsm.view()
	var series backupSeries
	items.Get(view.Items(), backupSeriesKind, "", &series)
	reign := view.Header().Reign
	if _, hasLeader := s.m.Leader(); !hasLeader || series.Reign == reign {
		return time.Time{}, false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.idleReign != reign {
		s.idleReign = reign
		s.idleSince = time.Now()
	}
	return s.idleSince, reign > 0
}
