package cronjudge

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Parse reads a history from its text: a line for each thing in it, with times in seconds, and "-" for Never.
//
//	nodes m1 m2 m3 s1 s2 f1
//	until 300
//	0 0.1 put backup v1 from=10 every=60 count=5 epsilon=15 once
//	0 0.1 put report v1 epsilon=15 parents=backup
//	50 - delete backup
//	51 51.2 get backup v1
//	52 52.1 kill backup
//	10.02 12 run backup target=10 attempt=0 token=1 on=s1 exit=0
//	missed backup target=70 no slave
//	190 alarm backup target=130 no room
//	80 stray backup target=70 attempt=0
//	told
//	row backup exited target=10 attempt=0 exit=0
//	100 120 parted m1 s1
//	120 log m1 panic: boom
//	130 133.5 vacant f1
//	140 140.01 pace
//
// Nodes are masters, slaves or instances by their first letter: m, s or f.
func Parse(text string) (*History, error) {
	h := &History{}
	n := 0
	for line := range strings.Lines(text) {
		n++
		f := strings.Fields(line)
		if len(f) == 0 || strings.HasPrefix(f[0], "#") {
			continue
		}
		p := &parser{fields: f}
		p.line(h)
		if err := errors.Join(p.errs...); err != nil {
			return nil, fmt.Errorf("cronjudge: line %d: %q: %w", n, strings.TrimSpace(line), err)
		}
	}
	return h, nil
}

// A parser takes a line apart from the left.
type parser struct {
	fields []string
	errs   []error
}

func (p *parser) fail(format string, args ...any) {
	p.errs = append(p.errs, fmt.Errorf(format, args...))
}

func (p *parser) next(what string) string {
	if len(p.fields) == 0 {
		p.fail("%s is missing", what)
		return ""
	}
	f := p.fields[0]
	p.fields = p.fields[1:]
	return f
}

// time takes a field that is a time, if there is one.
func (p *parser) time() (time.Duration, bool) {
	if len(p.fields) == 0 {
		return 0, false
	}
	d, ok := seconds(p.fields[0])
	if ok {
		p.fields = p.fields[1:]
	}
	return d, ok
}

func seconds(s string) (time.Duration, bool) {
	if s == "-" {
		return Never, true
	}
	f, err := strconv.ParseFloat(s, 64)
	return time.Duration(f * float64(time.Second)).Round(time.Microsecond), err == nil
}

func (p *parser) line(h *History) {
	from, _ := p.time()
	to, _ := p.time()
	switch kind := p.next("what happened"); kind {
	case "nodes":
		for _, n := range p.fields {
			switch n[0] {
			case 'm':
				h.Masters = append(h.Masters, n)
			case 's':
				h.Slaves = append(h.Slaves, n)
			case 'f':
				h.Instances = append(h.Instances, n)
			default:
				p.fail("node %s: must begin with m, s or f", n)
			}
		}
	case "until":
		h.Until, _ = p.time()
	case "told":
		h.Told = true
	case string(Put), string(Delete), string(Get), string(Kill):
		op := Op{Kind: OpKind(kind), Call: from, Return: to, Job: p.next("the job")}
		if op.Kind == Put || op.Kind == Get {
			if op.Value = p.next("the value"); op.Value == "-" {
				op.Value = ""
			}
		}
		p.options(map[string]any{"refused": &op.Refused, "from": &op.Schedule.From, "every": &op.Schedule.Every, "count": &op.Schedule.Count,
			"epsilon": &op.Schedule.Epsilon, "concurrent": &op.Schedule.Concurrent, "once": &op.Schedule.Once, "catchup": &op.Schedule.CatchUp,
			"patient": &op.Schedule.Patient, "parents": &op.Schedule.Parents})
		h.Ops = append(h.Ops, op)
	case "run":
		r := Run{Began: from, Ended: to, Job: p.next("the job")}
		p.options(map[string]any{"target": &r.Target, "attempt": &r.Attempt, "token": &r.Token, "on": &r.Slave, "exit": &r.Exit})
		h.Runs = append(h.Runs, r)
	case "stray":
		s := Stray{At: from, Job: p.next("the job")}
		p.options(map[string]any{"target": &s.Target, "attempt": &s.Attempt})
		h.Strays = append(h.Strays, s)
	case "missed", "alarm":
		m := Missed{Job: p.next("the job"), At: from, Alarm: kind == "alarm"}
		target := p.fields[:min(1, len(p.fields))]
		m.Why = strings.Join(p.fields[len(target):], " ")
		p.fields = target
		p.options(map[string]any{"target": &m.Target})
		h.Missed = append(h.Missed, m)
	case "row":
		r := Row{Job: p.next("the job"), Outcome: Outcome(p.next("the outcome"))}
		if !slices.Contains([]Outcome{Exited, Lost, Open}, r.Outcome) {
			p.fail("outcome %q: must be exited, lost or open", r.Outcome)
		}
		p.options(map[string]any{"target": &r.Target, "attempt": &r.Attempt, "exit": &r.Exit})
		h.Rows = append(h.Rows, r)
	case string(Parted), string(Down), string(Shaky), string(Restored):
		f := Fault{Kind: FaultKind(kind), From: from, To: to, Spared: slices.Contains(p.fields, "spared")}
		f.Nodes = slices.DeleteFunc(p.fields, func(n string) bool { return n == "spared" })
		h.Faults = append(h.Faults, f)
	case "pace":
		h.Paces = append(h.Paces, Pace{Due: from, Began: to})
	case "vacant":
		h.Vacant = append(h.Vacant, Vacancy{From: from, To: to, After: p.next("the instance that was killed")})
	case "log":
		node := p.next("the node")
		h.Logs = append(h.Logs, Line{At: from, Node: node, Text: strings.Join(p.fields, " ")})
	default:
		p.fail("%q is not known", kind)
	}
}

// options takes the rest of a line: words, and names with values.
func (p *parser) options(into map[string]any) {
	for _, f := range p.fields {
		name, value, _ := strings.Cut(f, "=")
		var err error
		ok := true
		switch x := into[name].(type) {
		case *bool:
			*x = true
		case *int:
			*x, err = strconv.Atoi(value)
		case *uint64:
			*x, err = strconv.ParseUint(value, 10, 64)
		case *string:
			*x = value
		case *[]string:
			*x = strings.Split(value, ",")
		case *time.Duration:
			*x, ok = seconds(value)
		default:
			ok = false
		}
		if err != nil || !ok {
			p.fail("%q is not understood", f)
		}
	}
	p.fields = nil
}

// sec writes a time as Parse reads it.
func sec(d time.Duration) string {
	if d == Never {
		return "-"
	}
	return strconv.FormatFloat(d.Round(time.Microsecond).Seconds(), 'f', -1, 64)
}

// String writes a history as Parse reads it.
func (h *History) String() string {
	var b strings.Builder
	line := func(format string, args ...any) { fmt.Fprintf(&b, format+"\n", args...) }
	line("nodes %s %s %s", strings.Join(h.Masters, " "), strings.Join(h.Slaves, " "), strings.Join(h.Instances, " "))
	line("until %s", sec(h.Until))
	if h.Told {
		line("told")
	}
	for _, f := range h.Faults {
		if f.Spared {
			f.Nodes = append(slices.Clip(f.Nodes), "spared")
		}
		line("%s %s %s %s", sec(f.From), sec(f.To), f.Kind, strings.Join(f.Nodes, " "))
	}
	for _, o := range h.Ops {
		text := fmt.Sprintf("%s %s %s %s", sec(o.Call), sec(o.Return), o.Kind, o.Job)
		switch o.Kind {
		case Put:
			text += " " + o.Value + o.Schedule.text()
		case Get:
			text += " " + o.Value
			if o.Value == "" {
				text += "-"
			}
		}
		if o.Refused {
			text += " refused"
		}
		line("%s", text)
	}
	for _, r := range h.Runs {
		line("%s %s run %s target=%s attempt=%d token=%d on=%s exit=%d", sec(r.Began), sec(r.Ended), r.Job, sec(r.Target), r.Attempt, r.Token, r.Slave, r.Exit)
	}
	for _, s := range h.Strays {
		line("%s stray %s target=%s attempt=%d", sec(s.At), s.Job, sec(s.Target), s.Attempt)
	}
	for _, m := range h.Missed {
		kind := "missed"
		if m.Alarm {
			kind = "alarm"
		}
		line("%s %s %s target=%s %s", sec(m.At), kind, m.Job, sec(m.Target), m.Why)
	}
	for _, r := range h.Rows {
		line("row %s %s target=%s attempt=%d exit=%d", r.Job, r.Outcome, sec(r.Target), r.Attempt, r.Exit)
	}
	for _, l := range h.Logs {
		line("%s log %s %s", sec(l.At), l.Node, l.Text)
	}
	for _, v := range h.Vacant {
		line("%s %s vacant %s", sec(v.From), sec(v.To), v.After)
	}
	for _, p := range h.Paces {
		line("%s %s pace", sec(p.Due), sec(p.Began))
	}
	return b.String()
}

func (s *Schedule) text() string {
	text := fmt.Sprintf(" epsilon=%s", sec(s.Epsilon))
	if len(s.Parents) > 0 {
		text += " parents=" + strings.Join(s.Parents, ",")
	} else {
		text += fmt.Sprintf(" from=%s every=%s count=%d", sec(s.From), sec(s.Every), s.Count)
	}
	for _, word := range []struct {
		is   bool
		text string
	}{{s.Concurrent, " concurrent"}, {s.Once, " once"}, {s.CatchUp, " catchup"}, {s.Patient, " patient"}} {
		if word.is {
			text += word.text
		}
	}
	return text
}
