package cronjudge

import (
	"cmp"
	"fmt"
	"math"
	"regexp"
	"slices"
	"time"
)

// A Rule is what a cron has broken. The package's documentation says what each means.
type Rule string

// The rules.
const (
	RuleLost    Rule = "LOST"
	RuleSilent  Rule = "SILENT"
	RuleLiar    Rule = "LIAR"
	RuleEarly   Rule = "EARLY"
	RuleDup     Rule = "DUP"
	RuleOverlap Rule = "OVERLAP"
	RuleZombie  Rule = "ZOMBIE"
	RuleStale   Rule = "STALE"
	RuleToken   Rule = "TOKEN"
	RuleDeadAir Rule = "DEADAIR"
	RuleHistory Rule = "HISTORY"
	RuleLinear  Rule = "LINEAR"
	RuleLate    Rule = "LATE"
	RuleDep     Rule = "DEP"
	RuleLogs    Rule = "LOGS"
	RuleVacant  Rule = "VACANT"
)

// A Verdict is one broken rule and a sentence that shows it.
type Verdict struct {
	Rule     Rule
	Job      string // empty if it is about no job
	Evidence string
}

// String is the verdict's line.
func (v Verdict) String() string {
	if v.Job == "" {
		return fmt.Sprintf("%s: %s", v.Rule, v.Evidence)
	}
	return fmt.Sprintf("%s %s: %s", v.Rule, v.Job, v.Evidence)
}

// Limits are what a cron has promised. Zero fields have the defaults.
type Limits struct {
	Known    time.Duration // a job's targets count from so long after its client was answered; 2 s
	Well     time.Duration // the cluster must have been well so long in the time of a target; 5 s
	Lease    time.Duration // so long after a run was sent to a slave that was struck the next one of its job may have to wait; 35 s
	Notice   time.Duration // so long after a partition has begun others may not have noticed it; none
	Resume   time.Duration // so long after the last fault the cron works again; 10 s
	TakeOver time.Duration // so long after the death of the instance that led another one does; 5 s
	LateP99  time.Duration // lateness of 99 % of the runs while nothing is broken, if the machine itself is never late; 250 ms
	Hops     int           // programs of the cluster that a start passes through, each of which the machine may keep waiting as it does a bare one; 1
	LateMax  time.Duration // and of all of them; 1 s
	Stall    time.Duration // while a bare program takes longer to begin, the machine stands still, and nobody is well; 1 s
	Clocks   time.Duration // how far apart the clocks are that made the record; none
	Noted    time.Duration // how long after its start a run notes that it has begun; none
}

func (l Limits) withDefaults() Limits {
	return Limits{Known: cmp.Or(l.Known, 2*time.Second), Well: cmp.Or(l.Well, 5*time.Second), Resume: cmp.Or(l.Resume, 10*time.Second),
		TakeOver: cmp.Or(l.TakeOver, 5*time.Second),
		LateP99:  cmp.Or(l.LateP99, 250*time.Millisecond), Hops: cmp.Or(l.Hops, 1), LateMax: cmp.Or(l.LateMax, time.Second),
		Stall: cmp.Or(l.Stall, time.Second), Lease: cmp.Or(l.Lease, 35*time.Second), Notice: l.Notice, Clocks: l.Clocks, Noted: l.Noted}
}

// A Report is what Judge has found.
type Report struct {
	Verdicts []Verdict // empty for a cron that has kept its word

	Targets int             // that were judged
	Served  int             // of them, those that have run in time
	Missed  int             // of them, those of which a record says that they were missed, as it may be
	Doubles int             // runs for a target that had one, with a fault that explains it
	Late    []time.Duration // how late runs have begun while nothing was broken, the least first
	Bare    []time.Duration // how late programs have begun meanwhile that only a timer has started, the least first
}

// Percentile is the lateness that a part of the runs have not passed while nothing was broken; zero if there were none.
func (r *Report) Percentile(part float64) time.Duration { return Percentile(r.Late, part) }

// Percentile is what a part of some times have not passed, which are sorted; zero if there are none.
func Percentile(sorted []time.Duration, part float64) time.Duration {
	if len(sorted) == 0 {
		return 0
	}
	return sorted[max(0, int(math.Ceil(part*float64(len(sorted))))-1)]
}

// Judge compares a history with what a cron promises.
func Judge(h *History, limits Limits) *Report {
	x := &judge{h: h, Limits: limits.withDefaults(), jobs: h.jobs(), report: &Report{}}
	x.health = newHealth(h.stalled(x.Stall), x.Notice, x.Resume)
	for _, r := range h.Runs {
		x.begins = append(x.begins, r.Began)
	}
	slices.Sort(x.begins)
	for _, j := range x.jobs {
		x.targets(j)
		x.runs(j)
		x.children(j)
		if h.Told && !j.forgotten() {
			x.rows(j)
		}
		if !j.linear() {
			x.blame(RuleLinear, j, "%s", j.story())
		}
	}
	x.lateness()
	for _, v := range h.Vacant {
		if v.To-v.From > x.TakeOver && x.health.sound(v, x.TakeOver) {
			x.blame(RuleVacant, nil, "%s led and was killed at %ss, and though nothing else was broken nobody led until %ss: at most %ss are allowed", v.After,
				sec(v.From), sec(v.To), sec(x.TakeOver))
		}
	}
	for _, l := range h.Logs {
		if Alarming(l.Text) != "" {
			x.blame(RuleLogs, nil, "%s says at %ss: %s", l.Node, sec(l.At), l.Text)
		}
	}
	return x.report
}

// A judge is at work on one history.
type judge struct {
	Limits
	h      *History
	health *health
	jobs   []*job
	begins []time.Duration // of all runs, sorted
	report *Report
}

func (x *judge) blame(rule Rule, j *job, format string, args ...any) {
	v := Verdict{Rule: rule, Evidence: fmt.Sprintf(format, args...)}
	if j != nil {
		v.Job = j.name
	}
	x.report.Verdicts = append(x.report.Verdicts, v)
}

var alarming = regexp.MustCompile(`(?m)^(panic:|fatal error:|WARNING: DATA RACE).*|.*invariant.*|^.* has ended by itself.*`)

// Alarming finds the first line of a log that no program may write; empty if there is none.
func Alarming(log string) string { return alarming.FindString(log) }

// lateness judges how late runs have begun while nothing was broken. Of a few runs the latest says nothing about one in a hundred.
func (x *judge) lateness() {
	for _, p := range x.h.Paces {
		if !x.health.broken(p.Due-x.Resume, p.Began) {
			x.report.Bare = append(x.report.Bare, p.Began-p.Due)
		}
	}
	slices.Sort(x.report.Bare)
	late := x.report.Late
	slices.Sort(late)
	if n := len(late); n == 0 {
		return
	} else if latest := late[n-1]; latest > x.LateMax {
		x.blame(RuleLate, nil, "nothing was broken, and a run began %ss after its target: at most %ss are allowed", sec(latest), sec(x.LateMax))
	}
	allowed := x.LateP99 + time.Duration(x.Hops)*Percentile(x.report.Bare, 0.99)
	if p99 := Percentile(late, 0.99); len(late) >= 100 && p99 > allowed {
		x.blame(RuleLate, nil, "nothing was broken, and of %d runs one in a hundred began %ss or more after its target: at most %ss are allowed", len(late), sec(p99),
			sec(allowed))
	}
}
