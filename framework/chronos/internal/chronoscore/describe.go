package chronoscore

import (
	"fmt"
	"strings"
	"time"

	"github.com/meros-project/meros/internal/base/describe"
)

var stages = [...]string{"waiting", "submitted", "launching", "launched", "running", "reporting"}

// String returns the stage in a word.
func (s Stage) String() string {
	if int(s) < len(stages) {
		return stages[s]
	}
	return fmt.Sprintf("stage %d", uint8(s))
}

// Describe prints jobs and runs as tables. Times are since from.
func (c *Core) Describe(from time.Time) string {
	at := func(ms int64) string {
		if ms == 0 {
			return "-"
		}
		return time.Duration((ms - from.UnixMilli()) * int64(time.Millisecond)).String()
	}
	var jobs, runs [][]string
	for name, j := range c.jobs {
		flags := ""
		for _, f := range []struct {
			set  bool
			name string
		}{{j.def.Disabled, "disabled"}, {j.state.Off, "off"}, {j.removed, "removed"}, {j.frozen, "frozen"}} {
			if f.set {
				flags += " " + f.name
			}
		}
		s := &j.state
		jobs = append(jobs, []string{name, at(j.next), fmt.Sprint(s.Successes), fmt.Sprint(s.Errors), fmt.Sprint(s.Missed),
			describe.Dash(strings.Join(s.Done, ",")), describe.Dash(strings.TrimSpace(flags))})
		for _, r := range j.runs {
			runs = append(runs, []string{name, at(r.Due), fmt.Sprint(r.Attempt), r.Stage.String(), at(r.NotBefore)})
		}
	}
	var b strings.Builder
	describe.Table(&b, []string{"job", "next", "successes", "errors", "missed", "done", "flags"}, jobs)
	describe.Table(&b, []string{"run of", "due", "attempt", "stage", "not before"}, runs)
	return b.String()
}
