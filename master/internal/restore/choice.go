package restore

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/meros-project/meros/internal/storage/backups"
)

// The newest backup is the one with the highest epoch, so it is of the latest restore. That restore
// may have been a mistake. Where the place suggests so, the operator must name the backup.

// recentOverlap is how long a series must have been alone in its place to count as the cluster's own.
const recentOverlap = 24 * time.Hour

func (r *restoration) chooseBackup(ctx context.Context) (err error) {
	if r.listing, err = backups.List(ctx, r.opts.From); err != nil {
		return err
	}
	info, err := r.listing.Find(r.opts.Backup)
	if err != nil {
		return err
	}
	if err := r.checkOverlap(info); err != nil {
		return err
	}
	if !r.target.Copy && info.Cluster != r.env.ClusterName {
		return fmt.Errorf("%w: backup %s is of cluster %q, but --cluster (in Go: Config.Name) is %q", backups.ErrForeign, info.ID, info.Cluster, r.env.ClusterName)
	}
	r.warnOfUnfinished(ctx, info)
	r.result.Backup = info
	r.backup, err = backups.Open(ctx, r.opts.From, info, r.opts.Key)
	return err
}

// warnOfUnfinished does not refuse: a disaster often interrupts a backup, and there is no better choice.
func (r *restoration) warnOfUnfinished(ctx context.Context, chosen backups.Info) {
	if r.opts.Backup != "" {
		return
	}
	unfinished, _ := r.listing.Unfinished(ctx, r.opts.From, chosen) // the next step reports a failing place
	if unfinished == "" {
		return
	}
	age := max(0, time.Since(chosen.Taken)).Round(time.Second)
	r.warn("the newer backup %s is unfinished, and cannot be restored; backup %s is %v old, has %d files of jobs, "+
		"and lacks all that was confirmed after %s", unfinished, chosen.ID, age, chosen.Files, chosen.Taken.UTC().Format(time.RFC3339))
}

// checkOverlap refuses to choose between clusters that have lately run side by side.
func (r *restoration) checkOverlap(newest backups.Info) error {
	if r.opts.Backup != "" {
		return nil
	}
	var rivals []backups.Info
	for _, other := range r.otherSeriesAfter(newest, r.listing.SeriesBegan(newest)) {
		if newest.Taken.Sub(other.Taken) <= recentOverlap {
			rivals = append(rivals, other)
		} else {
			r.warn("another cluster ran beside this one until its backup %s; what only that cluster confirmed is not restored", other.ID)
		}
	}
	return askForID(newest, "but a cluster from before that restore went on beside it", rivals)
}

// checkAbandoned refuses to choose a cluster that was restored from an old backup, and not resumed.
func (r *restoration) checkAbandoned(context.Context) error {
	hold, onHold := r.state.Items().Hold()
	if r.opts.Backup != "" || !onHold {
		return nil
	}
	doubt := fmt.Sprintf("which went back to the state of %s and was still on hold", hold.Saved.UTC().Format(time.RFC3339))
	return askForID(r.backup.Info, doubt, r.otherSeriesAfter(r.backup.Info, hold.Saved))
}

// otherSeriesAfter returns the last backup of each other series of own's cluster that wrote after a time.
func (r *restoration) otherSeriesAfter(own backups.Info, after time.Time) (others []backups.Info) {
	for _, series := range groupBySeries(own.ClusterID, r.listing.Backups) {
		if last := series[len(series)-1]; last.Series != own.Series && last.Taken.After(after) {
			others = append(others, last)
		}
	}
	return others
}

// askForID returns nil if newest has no rivals.
func askForID(newest backups.Info, doubt string, rivals []backups.Info) error {
	if len(rivals) == 0 {
		return nil
	}
	var ids []string
	for _, rival := range rivals {
		ids = append(ids, rival.ID)
	}
	return invalidRestore("backup %s is of the latest restore, %s; it may lack work that is in backup %s. "+
		"Put the ID that you want after the place (in Go: RestoreOptions.Backup)", newest.ID, doubt, strings.Join(ids, " or "))
}
