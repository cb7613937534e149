// Package backupwriter writes the leader's backups: when one is due or is a problem, what it holds,
// and when old ones may go. Their format is in internal/storage/backups.
package backupwriter

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/internal/api/fileserver"
	"github.com/meros-project/meros/internal/api/masterhttp"
	"github.com/meros-project/meros/internal/api/metrics"
	"github.com/meros-project/meros/internal/auth/ca"
	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/internal/storage/backups"
	"github.com/meros-project/meros/master/filestore"
	"github.com/meros-project/meros/master/internal/duty"
	"github.com/meros-project/meros/master/internal/items"
	"github.com/meros-project/meros/offer"
)

// Settings are master.Backups, valid and with their defaults.
type Settings struct {
	Place     filestore.Store
	Keys      []string
	Every     time.Duration
	Keep      int
	KeepDays  int
	OmitFiles bool
}

// Env is what a Service needs of its master.
type Env struct {
	ClusterName string
	FileStore   string // where the files of jobs are
	SecretKeys  []offer.Secret
	Identity    *ca.Identity // may be nil
	Elector     election.Elector
	Items       items.Table
	Log         *slog.Logger
	Exited      func(error) // see goexit.Notify

	Address    func() string
	Term       func() *duty.Term // nil on a follower
	NotLeading func() *offer.Refusal
	Leader     func() (election.Peer, bool)
	Members    func(context.Context) ([]election.Member, error)
	Registry   func() (view *registry.View, index uint64)
	Authority  func() (state ca.State, version uint64, err error)
	Files      func() *fileserver.Server // nil on a follower
}

// A Service is a master's side of backups, across its epochs.
type Service struct {
	cfg      Settings
	env      Env
	schedule atomic.Value                  // the *backupSchedule of the last epoch; nil without a place
	unseen   atomic.Pointer[offer.Problem] // nil while this host has the last backup
	probing  chan error                    // the result of the probe in flight, or nil; it belongs to Run

	mu sync.Mutex
	// idleReign is another master's epoch that has not taken up the series, as seen since idleSince.
	idleReign uint64
	idleSince time.Time
}

// New returns a Service, which writes nothing without a place.
func New(cfg Settings, env Env) *Service { return &Service{cfg: cfg, env: env} }

// Begin must precede the epoch's publication, so that a leader can always take a request.
func (s *Service) Begin(term *duty.Term) {
	if s.cfg.Place != nil {
		s.schedule.Store(newBackupSchedule(newBackupWriter(s.cfg, s.env, term)))
	}
}

// Lead writes backups until ctx ends with the epoch.
func (s *Service) Lead(ctx context.Context) {
	if schedule, _ := s.schedule.Load().(*backupSchedule); schedule != nil {
		schedule.writer.term.Go(func() { schedule.run(ctx) })
	}
}

// current returns nil unless this master leads and has a place.
func (s *Service) current() *backupSchedule {
	if schedule, _ := s.schedule.Load().(*backupSchedule); schedule != nil && schedule.writer.term == s.env.Term() {
		return schedule
	}
	return nil
}

// Request waits for a backup that begins after the call.
func (s *Service) Request(ctx context.Context, reason string) (backups.Info, error) {
	return s.request(ctx, backupRequest{reason: reason})
}

// ReplaceMissing writes a backup, and with it gives up those that the place has lost.
func (s *Service) ReplaceMissing(ctx context.Context) (backups.Info, error) {
	return s.request(ctx, backupRequest{reason: backups.ReasonRequest, forgetMissing: true})
}

func (s *Service) request(ctx context.Context, r backupRequest) (backups.Info, error) {
	if s.cfg.Place == nil {
		return backups.Info{}, offer.Refuse(offer.ReasonUnsupported,
			"the cluster has no place for backups: start every master with --backup and --backup-key (in Go: Config.Backups)")
	}
	schedule := s.current()
	if schedule == nil {
		return backups.Info{}, s.env.NotLeading()
	}
	return schedule.request(ctx, r)
}

// NoteRevokedToken asks for a backup without waiting for it, so that a restore does not revive the token.
func (s *Service) NoteRevokedToken() {
	if schedule := s.current(); schedule != nil {
		select {
		case schedule.revocations <- struct{}{}:
		default:
		}
	}
}

// forcedRetireWait keeps a broken place from delaying the answer to a stolen key.
const forcedRetireWait = 5 * time.Second

// AwaitRotation returns once a backup has the rotated CA. A cluster that was restored from an earlier
// one could not verify any certificate that is in use after the retirement.
func (s *Service) AwaitRotation(ctx context.Context, force bool) error {
	state, _, err := s.env.Authority()
	rotated := err == nil && len(state.Roots) > 1
	if !rotated || !s.Status().CAPending {
		return nil
	}
	if force {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, forcedRetireWait)
		defer cancel()
	}
	switch _, err := s.Request(ctx, backups.ReasonChange); {
	case err == nil:
		return nil
	case force:
		s.env.Log.Warn("retiring the previous CA although no backup has the new one", "err", err)
		return nil
	case s.current() == nil:
		return s.env.NotLeading()
	default:
		return offer.Refuse(offer.ReasonInUse, fmt.Sprintf("no backup has the new CA yet: %v; repair that and try again, or use --force", err))
	}
}

// Status is zero unless this master leads and has a place.
func (s *Service) Status() masterhttp.BackupStatus {
	schedule := s.current()
	if schedule == nil {
		return masterhttp.BackupStatus{}
	}
	state := schedule.snapshot()
	newest := schedule.newest(state)
	status := masterhttp.BackupStatus{Configured: true, LastID: newest.ID, LastTaken: newest.Taken,
		CAPending: caStateVersion(s.env.Items.Current()) != state.last.Authority}
	if writing, ok := schedule.writer.progress.Load().(backupProgress); ok {
		status.Began = writing.began
		status.FilesDone = writing.done
		status.FilesTotal = writing.total
	}
	return status
}

// Figures returns the metrics.
func (s *Service) Figures() []metrics.Figure {
	last := s.Status().LastTaken
	if last.IsZero() {
		return nil
	}
	return []metrics.Figure{{Name: "meros_master_backup_last_timestamp_seconds", Value: float64(last.Unix()),
		Help: "Unix time at which the newest backup was taken. Only a leader that knows of a backup has it."}}
}

// Problems lists backups that fail, are late, have vanished or are not written at all.
func (s *Service) Problems() []offer.Problem {
	list := s.writingProblems()
	if unseen := s.unseen.Load(); unseen != nil {
		list = append(list, *unseen)
	}
	return list
}

// droppedNoticeTime is how long after the last backup a leader without a place says so.
const droppedNoticeTime = 7 * 24 * time.Hour

func (s *Service) droppedPlaceNotices() []offer.Problem {
	term := s.env.Term()
	if term == nil {
		return nil
	}
	series := seriesIn(s.env.Items.Current(), term.Cluster, term.Reign)
	if time.Since(series.Last.Taken) > droppedNoticeTime {
		return nil
	}
	return []offer.Problem{placeChanged(term.Since, series, "its leader has no place and writes none")}
}

func (s *Service) writingProblems() []offer.Problem {
	if schedule := s.current(); schedule != nil {
		return append(schedule.problems(), electorProblems(s.env.Elector, schedule.writer.term.Since)...)
	}
	if s.cfg.Place == nil {
		return s.droppedPlaceNotices()
	}
	since, idle := s.leaderIdleSince()
	if !idle || time.Since(since) < time.Minute {
		return nil
	}
	return []offer.Problem{{Code: "backup-unconfigured", Kind: "cluster", Since: since,
		Message: "writes no backups: master " + s.env.Address() + " has a place for them, but the leader has none",
		Advice:  "Start every master with the same --backup and --backup-key."}}
}

// leaderIdleSince reports whether the leader has left the series alone. One with a place records its
// epoch there first of all.
func (s *Service) leaderIdleSince() (since time.Time, idle bool) {
	view, _ := s.env.Registry()
	var series backupSeries
	items.Get(view.Items(), backupSeriesKind, "", &series)
	reign := view.Header().Reign
	if _, hasLeader := s.env.Leader(); !hasLeader || series.Reign == reign {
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
