package backupwriter

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/meros-project/meros/internal/storage/backups"
	"github.com/meros-project/meros/offer"
)

const (
	// backupSettling is how long a new leader waits for its slaves, which report the volumes.
	backupSettling = 10 * time.Second
	// backupStartup is how long a new leader's registry may refuse it before that is a failure. A new
	// cluster first raises its feature level and stores its CA.
	backupStartup = 30 * time.Second
	// After a backup, one for a change or for missing files waits backupPauseFactor times as long as it
	// took, within these bounds. A cluster that keeps revoking certificates is then not always at work.
	backupPauseFactor              = 9
	minBackupPause, maxBackupPause = time.Second, 5 * time.Minute
)

// A backupSchedule decides when the leader of one epoch writes a backup, and remembers how that went.
type backupSchedule struct {
	writer   *backupWriter
	requests chan backupRequest
	// revocations has room for one signal that a token was revoked. The CA's version does not show that.
	revocations chan struct{}
	ended       chan struct{}

	// These belong to run.
	opened    bool
	revoked   bool          // a token, since the last attempt began
	scheduled time.Time     // of the last scheduled backup, or zero
	notBefore time.Time     // for a change or a retry
	backoff   time.Duration // zero unless the last attempt failed or lacked files

	mu    sync.Mutex
	state backupState
}

type backupState struct {
	last       backups.Info // zero if the series has none, or the place has not been read
	placeRead  bool
	failure    error     // of the last attempt
	since      time.Time // when attempts began to fail
	pruneError error
	pruneSince time.Time
}

type backupRequest struct {
	reason        string
	forgetMissing bool
	answer        chan backupAnswer // buffered
}

type backupAnswer struct {
	info backups.Info
	err  error
}

func newBackupSchedule(w *backupWriter) *backupSchedule {
	return &backupSchedule{writer: w, requests: make(chan backupRequest), revocations: make(chan struct{}, 1), ended: make(chan struct{})}
}

func (s *backupSchedule) snapshot() backupState {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.state
}

// newest returns the last backup. Until this leader has read its place, that is the one that the log
// records there.
func (s *backupSchedule) newest(state backupState) backupMark {
	if state.placeRead {
		return markOf(state.last)
	}
	if series := s.writer.recordedSeries(); series.Place == s.writer.cfg.Place.String() {
		return series.Last
	}
	return backupMark{}
}

func (s *backupSchedule) update(change func(*backupState)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	change(&s.state)
}

// request waits for a backup that begins after the call. Requests that wait together share one.
func (s *backupSchedule) request(ctx context.Context, r backupRequest) (backups.Info, error) {
	r.answer = make(chan backupAnswer, 1)
	for requests := s.requests; ; requests = nil {
		select {
		case requests <- r:
		case a := <-r.answer:
			return a.info, a.err
		case <-s.ended:
			return backups.Info{}, s.writer.env.NotLeading()
		case <-ctx.Done():
			return backups.Info{}, fmt.Errorf("it has not finished: %w", ctx.Err())
		}
	}
}

func (s *backupSchedule) run(ctx context.Context) {
	defer close(s.ended)
	checks := time.NewTicker(s.writer.cfg.checkInterval())
	defer checks.Stop()
	for ctx.Err() == nil {
		_, changed := s.writer.env.Items.Watch()
		reason, at := s.next(ctx)
		timer := time.NewTimer(time.Until(at))
		select {
		case <-ctx.Done():
		case <-changed:
		case <-checks.C:
			if s.opened {
				s.writer.checkPlace(ctx)
			}
		case <-s.revocations:
			s.revoked = true
		case r := <-s.requests:
			s.attempt(ctx, r.reason, []backupRequest{r})
		case <-timer.C:
			s.attempt(ctx, reason, nil)
		}
		timer.Stop()
	}
}

// next returns the next step and its time. The reason is empty for a step that writes no backup.
func (s *backupSchedule) next(ctx context.Context) (reason string, at time.Time) {
	state := s.snapshot()
	if !s.opened {
		return "", s.notBefore
	}
	term := s.writer.term
	if time.Since(term.Since) < backupSettling && term.View(ctx).Summary().Recovering > 0 {
		return "", time.Now().Add(time.Second / 4)
	}
	due := s.scheduled.Add(s.writer.cfg.Every)
	sameKeys := slices.Equal(state.last.Keys, s.writer.recipients.Abbreviated())
	sameSecrets := state.last.SecretsTag == s.writer.secretsTag()
	switch {
	case state.failure != nil && !due.After(s.notBefore):
		return backups.ReasonSchedule, s.notBefore
	case !due.After(s.notBefore) || !due.After(time.Now()):
		return backups.ReasonSchedule, due
	case s.revoked || !sameKeys || !sameSecrets || state.last.Authority != caStateVersion(s.writer.env.Items.Current()):
		return backups.ReasonChange, s.notBefore
	case state.failure != nil || state.last.FilesError != "" || s.writer.replaceLast:
		return backups.ReasonRetry, s.notBefore
	}
	return backups.ReasonSchedule, due
}

// attempt reads the place if that has not been done, and writes a backup if there is a reason.
func (s *backupSchedule) attempt(ctx context.Context, reason string, waiting []backupRequest) {
	began := time.Now()
	var info backups.Info
	err := s.open(ctx)
	if err == nil && reason == "" {
		return
	}
	waiting = append(waiting, s.takeRequests()...)
	if err == nil {
		s.revoked = false // a failure is retried anyway
		forgetMissing := slices.ContainsFunc(waiting, func(r backupRequest) bool { return r.forgetMissing })
		info, err = s.writer.write(ctx, reason, forgetMissing)
	}
	if ctx.Err() != nil {
		return // the requests learn that from ended
	}
	s.record(info, err, began)
	for _, r := range waiting {
		r.answer <- backupAnswer{info, err}
	}
	if s.opened {
		s.prune(ctx)
	}
}

func (s *backupSchedule) takeRequests() (waiting []backupRequest) {
	for {
		select {
		case r := <-s.requests:
			waiting = append(waiting, r)
		default:
			return waiting
		}
	}
}

// open takes up the schedule where the last leader left it.
func (s *backupSchedule) open(ctx context.Context) error {
	if s.opened {
		return nil
	}
	if err := s.awaitRegistry(ctx); err != nil {
		return err
	}
	existing, err := s.writer.readPlace(ctx)
	if err != nil {
		return err
	}
	s.opened = true
	read := backupState{placeRead: true}
	if len(existing) > 0 {
		read.last = existing[len(existing)-1]
	}
	s.update(func(state *backupState) { *state = read })
	for _, info := range existing {
		if info.Reason != backups.ReasonSchedule {
			continue
		}
		s.scheduled = time.Time{} // if a wrong clock has dated it in the future
		if age := time.Since(info.Taken); age > -time.Minute {
			s.scheduled = time.Now().Add(-age) // monotonic from here on
		}
	}
	return nil
}

func (s *backupSchedule) awaitRegistry(ctx context.Context) error {
	for {
		err := s.writer.takeUpSeries(ctx)
		if err == nil || time.Since(s.writer.term.Since) > backupStartup {
			return err
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(100 * time.Millisecond):
		}
	}
}

// record notes the outcome of an attempt, and sets the pause after it.
func (s *backupSchedule) record(info backups.Info, err error, began time.Time) {
	log := s.writer.term.Log.With("place", s.writer.cfg.Place.String())
	took := time.Since(began)
	pause := min(max(backupPauseFactor*took, minBackupPause), maxBackupPause)
	switch {
	case err != nil:
		log.Error("failed to write a backup", "err", err)
		s.backoff = min(max(2*s.backoff, minBackupPause), maxBackupPause)
		pause = min(max(pause, s.backoff), s.writer.cfg.Every)
	case info.FilesError != "":
		log.Warn("wrote a backup that lacks files", "backup", info.ID, "missing", info.FilesMissing, "err", info.FilesError)
		s.backoff = min(max(2*s.backoff, time.Minute), s.writer.cfg.Every)
		pause = max(pause, s.backoff)
	default:
		log.Info("wrote a backup", "backup", info.ID, "reason", info.Reason, "state_bytes", info.StateBytes, "files", info.Files, "took", took)
		s.backoff = 0
	}
	s.notBefore = time.Now().Add(pause)
	if info.Reason == backups.ReasonSchedule {
		s.scheduled = began
	}
	s.update(func(state *backupState) {
		if state.failure == nil {
			state.since = time.Now()
		}
		state.failure = err
		if err == nil {
			state.last = info
		}
	})
}

func (s *backupSchedule) prune(ctx context.Context) {
	err := s.writer.prune(ctx, false)
	if ctx.Err() != nil {
		return
	}
	if err != nil {
		s.writer.term.Log.Warn("failed to delete old backups", "err", err)
	}
	s.update(func(state *backupState) {
		if state.pruneError == nil {
			state.pruneSince = time.Now()
		}
		state.pruneError = err
	})
}

func (s *backupSchedule) problems() (list []offer.Problem) {
	state, cfg := s.snapshot(), s.writer.cfg
	add := func(p offer.Problem) {
		p.Kind = "cluster"
		list = append(list, p)
	}
	if state.failure != nil {
		add(offer.Problem{Code: "backup-failed", Since: state.since,
			Message: "cannot write a backup: " + state.failure.Error(),
			Advice: "Repair the place, or give the masters another with --backup. If it is full, restart them with a lower " +
				"--backup-keep and --backup-keep-days: expired backups are deleted first. The leader keeps trying. To try at once, run: meros backup create"})
	}
	// One interval is the normal age, and the next backup needs time to finish.
	lateAt := cmp.Or(state.last.Taken, s.writer.term.Since).Add(cfg.Every + max(cfg.Every, time.Minute))
	if time.Now().After(lateAt) {
		message := "has no backup in " + cfg.Place.String() + " that its leader knows of"
		if state.last.ID != "" {
			message = fmt.Sprintf("has no backup newer than %s, although one is due every %v", state.last.Taken.Format(time.RFC3339), cfg.Every)
		}
		add(offer.Problem{Code: "backup-late", Since: lateAt, Message: message,
			Advice: "Run meros backup create, which shows why a backup fails. If it hangs, check the place from the leader's host."})
	}
	if state.last.FilesError != "" {
		add(offer.Problem{Code: "backup-incomplete", Since: state.last.Taken,
			Message: "lacks files of jobs in its last backup: " + state.last.FilesError,
			Advice:  "The leader tries again. Repair the file store, give the place more room, or forget the jobs whose files are damaged or too large."})
	}
	if other := s.writer.sharer.Load(); other != nil {
		add(offer.Problem{Code: "backup-place-shared", Since: other.Taken,
			Message: fmt.Sprintf("shares %s with cluster %.200q, so a restore cannot tell which backup is the newest", cfg.Place, other.ClusterID),
			Advice: fmt.Sprintf("Give one of the clusters another place with --backup, and move its series out of backups/ and data/; "+
				"the other cluster has the series %s. Then run: meros backup create", other.Series)})
	}
	if state.pruneError != nil {
		add(offer.Problem{Code: "backup-cleanup-failed", Since: state.pruneSince,
			Message: "cannot delete old backups in " + cfg.Place.String() + ": " + state.pruneError.Error(),
			Advice:  "Let the masters delete there, and move away any list that is named as damaged. With --backup-keep -1 they delete nothing."})
	}
	return slices.Concat(list, s.writer.seriesProblems(), s.writer.rivalProblems())
}
