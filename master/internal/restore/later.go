package restore

import (
	"slices"

	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/internal/storage/backups"
	"github.com/meros-project/meros/master/internal/items"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/hold"
)

// successorsOf returns the backups that continue the history of one, the oldest first. Where a
// restored cluster ran beside its original, the one that wrote last counts. Parallel has the last
// backup of each series that does not count for that reason. All is in the order of a Listing.
func successorsOf(restored backups.Info, all []backups.Info) (newer, parallel []backups.Info) {
	series := groupBySeries(restored.ClusterID, all)
	own := slices.IndexFunc(series, func(s []backups.Info) bool { return s[0].Series == restored.Series })
	current := series[own]
	last := func(s []backups.Info) backups.Info { return s[len(s)-1] }
	for _, earlier := range series[:own] {
		if last(earlier).Taken.After(current[0].Taken) {
			parallel = append(parallel, last(earlier))
		}
	}
	at := slices.IndexFunc(current, func(i backups.Info) bool { return i.ID == restored.ID })
	newer = slices.Clone(current[at+1:])
	for _, later := range series[own+1:] {
		ended := last(current)
		if ended.Taken.After(last(later).Taken) { // that restore was given up
			parallel = append(parallel, last(later))
			continue
		}
		if ended.Taken.After(later[0].Taken) {
			parallel = append(parallel, ended)
		}
		newer = append(newer, later...)
		current = later
	}
	return newer, parallel
}

// groupBySeries returns one cluster's series in the order of their first backups.
func groupBySeries(clusterID string, all []backups.Info) (series [][]backups.Info) {
	for _, info := range all {
		if info.ClusterID != clusterID {
			continue
		}
		if n := slices.IndexFunc(series, func(s []backups.Info) bool { return s[0].Series == info.Series }); n >= 0 {
			series[n] = append(series[n], info)
		} else {
			series = append(series, []backups.Info{info})
		}
	}
	return series
}

// laterSlaveKind has a laterSlave, by ID, for each slave that the newest backup has and the restored
// one lacks. The items last as long as the hold.
const laterSlaveKind = "later-slave"

// A laterSlave is a stored format.
type laterSlave struct {
	ID         offer.SlaveID `json:"id"`
	Hostname   string        `json:"hostname"`
	HadVolumes bool          `json:"had_volumes,omitempty"`
}

func knowsSlave(view *registry.View, id offer.SlaveID) bool {
	_, found := view.Slave(id)
	return found || view.Gone(id)
}

func laterSlaveChanges(newest savedAuthority) (changes []registry.ItemChange) {
	hadVolumes := map[offer.SlaveID]bool{}
	for _, v := range newest.backup.Volumes {
		hadVolumes[offer.SlaveID(v.Slave)] = true
	}
	for _, s := range newest.slaves {
		s.HadVolumes = hadVolumes[s.ID]
		changes = append(changes, items.Put(laterSlaveKind, string(s.ID), registry.AnyVersion, s))
	}
	return changes
}

// AddLaterSlaves puts those that have not returned first, because they may have the newest data and
// a long list is cut. Once one has returned, the core reports on it.
func AddLaterSlaves(report *hold.Report, view *registry.View) {
	var absent []hold.Slave
	for _, s := range items.Decoded[laterSlave](view.Items(), laterSlaveKind) {
		if !knowsSlave(view, s.ID) {
			absent = append(absent, hold.Slave{ID: s.ID, Hostname: s.Hostname, HadVolumes: s.HadVolumes})
		}
	}
	report.MissingCount += len(absent)
	missing := append(absent, report.Missing...)
	report.Missing = missing[:min(len(missing), hold.MaxEntries)]
}
