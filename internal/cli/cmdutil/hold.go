package cmdutil

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/hold"
)

// maxHoldRows is the length of each part of HoldRows.
const maxHoldRows = 20

// HoldRows describes a hold as rows of a heading and a text. Unless only is empty, they have what a
// resume of that framework would do.
func HoldRows(r hold.Report, only offer.FrameworkID) [][]string {
	if !r.OnHold {
		return nil
	}
	state := "restored " + r.Since.Local().Format(time.DateTime)
	if !r.Saved.IsZero() {
		state += " from the state of " + r.Saved.Local().Format(time.DateTime)
	}
	if !r.ResumesAt.IsZero() {
		state += "; resumes by itself at " + r.ResumesAt.Local().Format(time.DateTime)
	}
	var missing, starts, ends []string
	for _, s := range r.Missing {
		text := fmt.Sprintf("slave %s (%s)", s.ID, s.Hostname)
		if s.HadVolumes {
			text += ", which has volumes"
		}
		missing = append(missing, text)
	}
	if why := whyEndsAreUnknown(r); why != "" {
		ends = append(ends, "unknown work, because "+why)
	}
	unlistedEnds := r.EndingCount - len(r.Endings)
	for _, e := range r.Endings {
		what := "task " + string(e.Task)
		if e.Task == "" {
			what = "executor " + string(e.Executor)
		}
		if only == "" || e.Framework == only {
			ends = append(ends, fmt.Sprintf("%s of %s on %s: %s", what, e.Framework, e.Slave, e.Cause))
		}
	}
	for _, f := range r.Frameworks {
		if only != "" && f.ID != only {
			continue
		}
		name := cmp.Or(f.Name, string(f.ID)) + ": "
		if !f.Connected {
			missing = append(missing, fmt.Sprintf("framework %s (%s), so its work is not known", f.ID, f.Name))
		}
		if f.Unreported { // first, so that a long list does not hide it
			unknown := name + "unknown, because it " + whyUnreported(f)
			starts = slices.Insert(starts, 0, unknown)
			ends = slices.Insert(ends, 0, unknown)
		}
		if f.Demands > 0 && len(f.Starts) == 0 {
			starts = append(starts, fmt.Sprintf("%swaiting work (%d in meros queue)", name, f.Demands))
		}
		for _, text := range f.Starts {
			starts = append(starts, name+text)
		}
		for _, text := range f.Ends {
			ends = append(ends, name+text)
		}
	}
	rows := [][]string{{"On hold:", state}}
	rows = appendHoldPart(rows, "Missing:", missing, r.MissingCount-len(r.Missing))
	if r.MissingCount > 0 {
		rows = append(rows, []string{"", "  A missing slave may have newer data than the others."})
	}
	rows = appendHoldPart(rows, "Would start:", starts, 0)
	return appendHoldPart(rows, "Would end:", ends, unlistedEnds)
}

// whyEndsAreUnknown says why a resume may end work that the report does not list, or returns "".
func whyEndsAreUnknown(r hold.Report) string {
	switch {
	case r.MissingCount > 0:
		return "missing slaves have not reported their tasks"
	case r.Settling:
		return "slaves and frameworks need a few more seconds to report"
	}
	return ""
}

func whyUnreported(f hold.Framework) string {
	if f.Connected {
		return "has announced nothing"
	}
	return "is not connected"
}

func appendHoldPart(rows [][]string, heading string, lines []string, unlisted int) [][]string {
	shown := lines[:min(len(lines), maxHoldRows)]
	if len(shown)+unlisted == 0 {
		return append(rows, []string{heading, "none known"})
	}
	for _, line := range shown {
		rows = append(rows, []string{heading, line})
		heading = ""
	}
	if more := len(lines) - len(shown) + unlisted; more > 0 {
		rows = append(rows, []string{heading, fmt.Sprintf("and %d more (meros status --json lists up to %d)", more, hold.MaxEntries)})
	}
	return rows
}
