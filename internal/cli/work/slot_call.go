package work

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/internal/base/silence"
	"github.com/meros-project/meros/internal/cli/cmdutil"
	"github.com/meros-project/meros/master/client"
)

const (
	// slotPrefix is warmcall.SlotPrefix, which only the packages under framework can import.
	slotPrefix = "meros.slot."
	// maxCallsSearched is how many running jobs are listed to find a slot's call.
	maxCallsSearched = 10_000
)

func isSlot(t client.Task) bool { return strings.HasPrefix(string(t.ID), slotPrefix) }

// A slotCall is what the launcher says about a slot.
type slotCall struct {
	launcher string // as --launcher takes it
	attempt  string // that runs now; empty if none does, or it was not found
}

// findSlotCall asks a slot's launcher for the call that it runs. A list of jobs has hosts but no slots,
// so the jobs on the slot's host are fetched one by one. Failures are ignored: the slot is shown anyway.
func (r *resolver) findSlotCall(slot client.Task) slotCall {
	ctx, cancel := silence.Limit(r.cmd.Context(), lookupTimeout)
	defer cancel()
	framework, _ := r.master.FindFramework(ctx, string(slot.Framework))
	call := slotCall{launcher: cmp.Or(r.launcher, framework.Name)}
	if call.launcher == "" || slot.State.Terminal() {
		return call
	}
	jobs, err := findLauncher(ctx, r.restSession, call.launcher)
	if err != nil {
		return call
	}

	slave, _ := r.master.FindSlave(ctx, string(slot.Slave))
	running, _, _ := jobs.Collect(ctx, job.Query{Filter: job.Filter{States: []job.State{job.Running}}}, maxCallsSearched)
	runsInSlot := func(a job.Attempt) bool { return a.Slot == string(slot.ID) && a.Ended.IsZero() }
	for _, listed := range running {
		if !slices.Contains(listed.Hosts, slave.Hostname) {
			continue
		}
		j, _ := jobs.Get(ctx, listed.ID)
		if i := slices.IndexFunc(j.History, runsInSlot); i >= 0 {
			call.attempt = j.History[i].Task
			break
		}
	}
	return call
}

// describe returns the row of meros status.
func (c slotCall) describe(slot client.Task) string {
	const labelNote = "the label names only the slot's first call"
	switch {
	case c.attempt != "":
		return fmt.Sprintf("%s runs now; %s", c.attempt, labelNote)
	case slot.State.Terminal():
		return "none runs now; " + labelNote
	case c.launcher == "":
		return "none was found; " + labelNote
	}
	return fmt.Sprintf("none was found; %s; meros batch list --state running --launcher %s lists the jobs that run",
		labelNote, cmdutil.ShellWord(c.launcher))
}

// refuseCallLogs is the error of logs --call for a slot. Lines are marked with their call, never
// with its slot.
func (r *resolver) refuseCallLogs(slot client.Task) error {
	problem := fmt.Sprintf("--call needs the ID of a call, and %s is a slot, which runs calls in turn", slot.ID)
	if call := r.findSlotCall(slot); call.attempt != "" {
		return cmdutil.Usagef("%s; meros logs %s --call --launcher %s prints the lines of the one that it runs now",
			problem, cmdutil.ShellWord(call.attempt), cmdutil.ShellWord(call.launcher))
	}
	return cmdutil.Usagef("%s; meros logs %s --stderr prints the lines of all calls in its worker, each with its call's ID",
		problem, cmdutil.ShellWord(string(slot.ID)))
}
