package backupwriter

import (
	"cmp"
	"context"
	"fmt"
	"reflect"
	"slices"
	"time"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/internal/storage/backups"
	"github.com/meros-project/meros/master/internal/items"
	"github.com/meros-project/meros/offer"
)

// backupSeriesKind is one item with an empty key, a backupSeries.
const backupSeriesKind = "backup-series"

// A backupSeries names the prefix under which this cluster writes, and alone may delete. It is a
// stored format. A leader that does not know the optional fields drops them, so they are never stale.
type backupSeries struct {
	Name    string          `json:"name"`
	Cluster offer.ClusterID `json:"cluster"`
	Reign   uint64          `json:"reign"` // of the last leader that had a place
	Salt    []byte          `json:"salt"`  // hides the digests of files in the names of their copies

	// Last is the newest backup, and Place the setting of the leader that saw it.
	Last  backupMark `json:"last,omitzero"`
	Place string     `json:"place,omitempty"`
	// Missing is the backup that was the last when the place lost it. Later backups do not clear it:
	// they may be going to the disk below a mount point.
	Missing missingBackup `json:"missing,omitzero"`
}

type backupMark struct {
	ID    string    `json:"id"`
	Reign uint64    `json:"reign"`
	Index uint64    `json:"index"`
	Taken time.Time `json:"taken"`
}

type missingBackup struct {
	ID     string    `json:"id"`
	Master string    `json:"master"` // the address of the leader that missed it
	Since  time.Time `json:"since"`
}

func markOf(info backups.Info) backupMark {
	return backupMark{ID: info.ID, Reign: info.Reign, Index: info.Index, Taken: info.Taken}
}

func (m backupMark) before(other backupMark) bool {
	return cmp.Or(cmp.Compare(m.Reign, other.Reign), cmp.Compare(m.Index, other.Index)) < 0
}

// continuesIn reports whether an epoch follows this series without a restore in between. Elections
// add one to the epoch, and every kind of restore adds at least registry.SkippedReigns.
func (s backupSeries) continuesIn(cluster offer.ClusterID, reign uint64) bool {
	return s.Cluster == cluster && reign >= s.Reign && reign-s.Reign < registry.SkippedReigns/2
}

// seriesIn returns the recorded series, or zero if an epoch does not continue it.
func seriesIn(table *registry.Items, cluster offer.ClusterID, reign uint64) backupSeries {
	var series backupSeries
	if items.Get(table, backupSeriesKind, "", &series) == nil || !series.continuesIn(cluster, reign) {
		return backupSeries{}
	}
	return series
}

// recordedSeries is safe for concurrent use, unlike the field series.
func (w *backupWriter) recordedSeries() backupSeries {
	return seriesIn(w.env.Items.Current(), w.term.Cluster, w.term.Reign)
}

func (w *backupWriter) saveSeries(ctx context.Context, series backupSeries) error {
	if reflect.DeepEqual(series, w.series) {
		return nil
	}
	var version uint64
	if it, found := w.env.Items.Current().Get(backupSeriesKind, ""); found {
		version = it.Version
	}
	if err := ctx.Err(); err != nil { // the table would take the change in this master's next epoch
		return err
	}
	if err := w.env.Items.Change(ctx, items.Put(backupSeriesKind, "", version, series)); err != nil {
		return fmt.Errorf("record the series of backups: %w", err)
	}
	w.series = series
	return nil
}

// compareWithLog records whether the series' backups in the place are those that the log expects.
func (w *backupWriter) compareWithLog(ctx context.Context, existing []backups.Info) error {
	expected, found := w.series, w.series
	found.Place = w.cfg.Place.String()
	found.Last = backupMark{}
	if len(existing) > 0 {
		found.Last = markOf(existing[len(existing)-1])
	}
	lacksLast := found.Last.before(expected.Last)
	w.replaceLast = w.replaceLast || lacksLast
	switch {
	case slices.ContainsFunc(existing, func(i backups.Info) bool { return i.ID == expected.Missing.ID }):
		// A mount that returns hides the backups that were written meanwhile. They are not missed in turn.
		found.Missing = missingBackup{}
	case lacksLast && found.Place != expected.Place:
		found.Missing = missingBackup{}
		w.moved.Store(new(placeChanged(time.Now(), expected, "its leader has the place "+found.Place)))
	case lacksLast && expected.Missing.ID == "":
		found.Missing = missingBackup{ID: expected.Last.ID, Master: w.env.Address(), Since: time.Now().UTC()}
	}
	return w.saveSeries(ctx, found)
}

// remember records a new backup.
func (w *backupWriter) remember(ctx context.Context, info backups.Info, forgetMissing bool) error {
	series := w.series
	series.Last = markOf(info)
	if forgetMissing {
		series.Missing = missingBackup{}
	}
	w.replaceLast = false
	return w.saveSeries(ctx, series)
}

func placeChanged(since time.Time, series backupSeries, now string) offer.Problem {
	return offer.Problem{Code: "backup-place-changed", Kind: "cluster", Severity: offer.SeverityInfo, Since: since,
		Message: fmt.Sprintf("wrote backup %s to %s, but %s", series.Last.ID, series.Place, now),
		Advice:  "If you did not mean to change that, start every master with the same --backup as before."}
}

// seriesProblems lists what compareWithLog has found.
func (w *backupWriter) seriesProblems() (list []offer.Problem) {
	if series := w.recordedSeries(); series.Missing.ID != "" {
		list = append(list, offer.Problem{Code: "backup-missing", Kind: "cluster", Since: series.Missing.Since,
			Message: fmt.Sprintf("wrote backup %s to %s, but master %s did not find it there, so a restore may miss later ones too",
				series.Missing.ID, series.Place, series.Missing.Master),
			Advice: "Check that the place is mounted, and that all masters share it. This ends when the backup is back. " +
				"If the place is right and the backup is gone for good, run: meros backup create --forget-missing"})
	}
	if moved := w.moved.Load(); moved != nil && time.Since(moved.Since) < message.ProblemEventTime {
		list = append(list, *moved)
	}
	return list
}
