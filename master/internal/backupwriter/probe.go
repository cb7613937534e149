package backupwriter

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/meros-project/meros/internal/base/goexit"
	"github.com/meros-project/meros/internal/base/retry"
	"github.com/meros-project/meros/internal/storage/backups"
	"github.com/meros-project/meros/offer"
)

const (
	maxCheckInterval = 15 * time.Second
	// probeTimeout lets a silent place be listed within a minute.
	probeTimeout = time.Minute - maxCheckInterval
)

// checkInterval is how often a master looks at the place between backups.
func (s Settings) checkInterval() time.Duration { return min(s.Every, maxCheckInterval) }

// Run checks that this master's host has the last backup, until ctx ends. The leader alone cannot
// tell a shared place from its own disk.
func (s *Service) Run(ctx context.Context) {
	if s.cfg.Place == nil {
		return
	}
	var failingSince time.Time
	for retry.Sleep(ctx, s.cfg.checkInterval()) {
		view, _ := s.env.Registry()
		series := seriesIn(view.Items(), view.Header().Cluster, view.Header().Reign)
		switch err := s.probe(ctx, series); {
		case err == nil:
			failingSince = time.Time{}
			s.unseen.Store(nil)
		case failingSince.IsZero() && !errors.Is(err, errNoAnswer): // the backup may have just been replaced
			failingSince = time.Now()
		default:
			failingSince = cmp.Or(failingSince, time.Now())
			s.unseen.Store(new(s.unseenProblem(failingSince, series, err)))
		}
	}
}

var errNoAnswer = errors.New("the place does not answer")

// probe has at most one call in flight. A custom store may block that call, and must not keep a master from stopping.
func (s *Service) probe(ctx context.Context, series backupSeries) error {
	if _, hasLeader := s.env.Leader(); !hasLeader || series.Last.ID == "" { // without a leader the record may be stale
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	if s.probing == nil {
		result := make(chan error, 1)
		s.probing = result
		go goexit.Notify(func() { result <- backups.Probe(ctx, s.cfg.Place, series.Name, series.Last.ID) }, s.env.Exited)
	}
	select {
	case err := <-s.probing:
		s.probing = nil
		if errors.Is(err, context.DeadlineExceeded) {
			return errNoAnswer
		}
		return err
	case <-ctx.Done():
		return errNoAnswer
	}
}

func (s *Service) unseenProblem(since time.Time, series backupSeries, err error) offer.Problem {
	if series.Place != s.cfg.Place.String() {
		return placeChanged(since, series, fmt.Sprintf("master %s has the place %s", s.env.Address(), s.cfg.Place))
	}
	return offer.Problem{Code: "backup-unreachable", Kind: "master", Subject: s.env.Address(), Since: since,
		Message: fmt.Sprintf("cannot find the cluster's last backup, %s, in %s: %v", series.Last.ID, s.cfg.Place, err),
		Advice:  "Check that the place is mounted on its host and on the leader's, and that they share it. Then run: meros backup create"}
}
