package backupwriter

import (
	"fmt"
	"time"

	"github.com/meros-project/meros/internal/storage/backups"
	"github.com/meros-project/meros/offer"
)

// noteRival looks for another series of this cluster that grows: a restored cluster beside its original.
func (w *backupWriter) noteRival(all []backups.Info) {
	first := w.inherited == nil
	if first {
		w.inherited = map[string]bool{}
	}
	var rival *backups.Info
	for _, other := range all {
		if other.ClusterID != string(w.term.Cluster) || other.Series == w.series.Name {
			continue
		}
		if first {
			w.inherited[other.ID] = true
		}
		// A clock that differs, or a mount that returns, must not make a rival of the series before a restore.
		grew := !w.inherited[other.ID] && other.Taken.After(w.term.Since)
		ofLaterRestore := other.Reign > w.term.Reign
		if (grew || ofLaterRestore) && w.isRecent(other) {
			rival = &other
		}
	}
	w.rival.Store(rival)
}

// isRecent allows two intervals, and the time until the next look at the place.
func (w *backupWriter) isRecent(info backups.Info) bool {
	return time.Since(info.Taken).Abs() < 2*w.cfg.Every+w.cfg.checkInterval()
}

func (w *backupWriter) rivalProblems() []offer.Problem {
	rival := w.rival.Load()
	if rival == nil || !w.isRecent(*rival) {
		return nil
	}
	return []offer.Problem{{Code: "backup-rival-series", Kind: "cluster", Severity: offer.SeverityCritical, Since: rival.Taken,
		Message: fmt.Sprintf("runs twice: other masters with its identity wrote backup %s to %s, in series %s", rival.ID, w.cfg.Place, rival.Series),
		Advice: "Stop the masters that should not run; verifying that backup shows their addresses. For staging, make a copy " +
			"with a place of its own; see docs/backups.md. This ends two intervals after their last backup."}}
}
