package slurm

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/master/client"
	"github.com/meros-project/meros/offer"
)

// fillMaxRSS gives the column MaxRSS its values, which come from the slaves' records of ended tasks.
func fillMaxRSS(cells []cell[*row]) {
	peaks := peakReader{failed: map[offer.SlaveID]bool{}}
	for i := range cells {
		if cells[i].name == "MaxRSS" {
			cells[i].value = peaks.maxRSS
		}
	}
}

// A peakReader does not ask a slave again that has failed, because each try may take seconds.
type peakReader struct{ failed map[offer.SlaveID]bool }

// maxRSS is the highest peak of any node in the last attempt of a job that has ended.
func (p peakReader) maxRSS(r *row) string {
	c := r.call
	if r.Ended.IsZero() || r.Attempts == 0 || c.master == nil { // a job's own token reads no history
		return ""
	}
	var j job.Job
	c.fetch(r.ID, &j)
	if len(j.History) == 0 {
		return ""
	}
	last := j.History[len(j.History)-1]
	slave := offer.SlaveID(last.Slave)
	if slave == "" || p.failed[slave] {
		return ""
	}
	tasks := []string{last.Task}
	filter := client.HistoryFilter{Framework: offer.FrameworkID(j.Framework), Slave: slave, ID: offer.TaskID(last.Task), Limit: 1}
	if len(j.Members) > 1 {
		tasks = tasksOfAttempt(j.Members, last.Task)
		filter = client.HistoryFilter{Framework: filter.Framework, Name: sharedPrefix(tasks), Limit: 10_000}
	}
	history, err := c.master.History(c.ctx, filter)
	if err != nil {
		history.Missing = []client.MissingSlave{{ID: slave, Why: "could not be asked: " + err.Error()}}
	}
	for _, s := range history.Missing {
		if ranIt := s.ID == slave || slices.Contains(r.Hosts, s.Hostname); ranIt && !p.failed[s.ID] {
			p.failed[s.ID] = true
			fmt.Fprintf(c.errOut, "%s: warning: MaxRSS leaves out slave %s, which %s\n", c.name, s.ID, plain(s.Why))
		}
	}
	var peak uint64
	for _, t := range history.Tasks {
		if slices.Contains(tasks, string(t.ID)) {
			peak = max(peak, cmp.Or(t.PeakRSS, t.PeakMemory)) // an early record has only the latter
		}
	}
	if peak == 0 {
		return ""
	}
	return strconv.FormatUint(peak>>10, 10) + "K"
}

// tasksOfAttempt returns the IDs that a group's members had in the attempt to which one belongs.
func tasksOfAttempt(members []string, one string) []string {
	if slices.Contains(members, one) {
		return members
	}
	suffix := one[max(strings.LastIndexByte(one, '.'), 0):]
	tasks := make([]string, len(members))
	for i, member := range members {
		tasks[i] = member + suffix
	}
	return tasks
}

func sharedPrefix(texts []string) string {
	prefix := texts[0]
	for _, text := range texts {
		for !strings.HasPrefix(text, prefix) {
			prefix = prefix[:len(prefix)-1]
		}
	}
	return prefix
}
