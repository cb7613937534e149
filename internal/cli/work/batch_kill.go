package work

import (
	"cmp"
	"slices"

	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/internal/base/phrase"
	"github.com/meros-project/meros/internal/base/silence"
	"github.com/meros-project/meros/master/client"
	"github.com/meros-project/meros/offer"
)

// A launcher stores phrase.UnconfirmedKill when it gives up on a kill, and never changes the record.
// These replace it.
const (
	confirmedKill = "its slave did not answer at first; it has returned, and the task has ended"
	resumedKill   = "its slave did not answer at first, and has returned"
)

// reviewUnconfirmedKills rewords the warnings about tasks that are now known to have ended.
func (r *resolver) reviewUnconfirmedKills(j *job.Job) {
	inDoubt := func(a job.Attempt) bool { return phrase.UnconfirmedKill.In(a.Error) }
	if r.master == nil || !slices.ContainsFunc(j.History, inDoubt) {
		return
	}
	if isGang := len(j.Members) > 0; isGang { // its history names only one of its slaves
		gang := []job.Job{*j}
		r.noteReturnedSlaves(gang)
		*j = gang[0]
		return
	}

	for i, a := range j.History {
		if inDoubt(a) && r.hasEnded(a) {
			j.History[i].Error = phrase.UnconfirmedKill.Replace(a.Error, confirmedKill)
		}
	}
	if !slices.ContainsFunc(j.History, inDoubt) {
		j.Error = phrase.UnconfirmedKill.Replace(j.Error, confirmedKill)
	}
}

// hasEnded reports whether an attempt's slave is connected, and no longer has its task.
func (r *resolver) hasEnded(a job.Attempt) bool {
	ctx, cancel := silence.Limit(r.cmd.Context(), lookupTimeout)
	defer cancel()
	slave, err := r.master.FindSlave(ctx, a.Slave)
	if err != nil || slave.State != "connected" {
		return false
	}

	tasks, err := r.master.Tasks(ctx, client.TaskFilter{Slave: slave.ID, ID: offer.TaskID(cmp.Or(a.Slot, a.Task))})
	return err == nil && !slices.ContainsFunc(tasks, func(t client.Task) bool { return !t.State.Terminal() })
}

// noteReturnedSlaves rewords the warnings of ended jobs whose hosts are all back. It needs no task IDs,
// which a list lacks, and so does not say whether the kills are over.
func (r *resolver) noteReturnedSlaves(jobs []job.Job) {
	inDoubt := func(j job.Job) bool {
		return j.State.Ended() && len(j.Hosts) > 0 && phrase.UnconfirmedKill.In(j.Error)
	}
	if r.master == nil || !slices.ContainsFunc(jobs, inDoubt) {
		return
	}

	connected := r.connectedHosts()
	for i := range jobs {
		j := &jobs[i]
		if !inDoubt(*j) || slices.ContainsFunc(j.Hosts, func(host string) bool { return !connected[host] }) {
			continue
		}

		j.Error = phrase.UnconfirmedKill.Replace(j.Error, resumedKill)
		if n := len(j.History); n > 0 {
			j.History[n-1].Error = phrase.UnconfirmedKill.Replace(j.History[n-1].Error, resumedKill)
		}
	}
}

// connectedHosts is true for each host name whose slaves are all connected.
func (r *resolver) connectedHosts() map[string]bool {
	ctx, cancel := silence.Limit(r.cmd.Context(), lookupTimeout)
	defer cancel()
	slaves, _ := r.master.Slaves(ctx) // without an answer the warnings stand

	connected := map[string]bool{}
	for _, s := range slaves {
		others, seen := connected[s.Hostname]
		connected[s.Hostname] = s.State == "connected" && (others || !seen)
	}
	return connected
}
