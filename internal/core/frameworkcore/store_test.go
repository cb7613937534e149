package frameworkcore

import (
	"fmt"
	"strings"

	"github.com/meros-project/meros/internal/core/kvtable"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/keyvalue"
)

func sayStore(m message.Message) string {
	switch m := m.(type) {
	case *message.CommitStore:
		s := fmt.Sprintf("store %d", m.Seq)
		if m.Part > 0 || !m.Last {
			s += fmt.Sprintf(" part=%d last=%v", m.Part, m.Last)
		}
		for _, changes := range m.Commits {
			s += " ["
			for i, c := range changes {
				s += strings.Repeat(" ", min(i, 1)) + c.Key + "=" + sayValue(c.Value)
			}
			s += "]"
		}
		return s
	case *message.ReadStore:
		return fmt.Sprintf("read %d %q from %q/%d", m.Seq, m.Prefix, m.From.Key, m.From.Offset)
	case *message.StoreAnswer:
		s := fmt.Sprintf("answer %d", m.Seq)
		if m.Reason != 0 {
			s += " " + m.Reason.String()
		}
		for _, o := range m.Outcomes {
			s += fmt.Sprintf(" revision=%d", o.Revision)
		}
		for _, e := range m.Entries {
			s += " " + e.Key + "=" + sayValue(e.Value)
		}
		return s
	}
	return ""
}

func sayValue(b []byte) string {
	if len(b) > 10 {
		return fmt.Sprintf("%d bytes", len(b))
	}
	return string(b)
}

// runStore has the calls "store TOKEN key=value ..." and "list TOKEN prefix", and the master's "answer SEQ revisions=1+2 entries=a/1+b/2 next=KEY/OFFSET
// refused" and "stand-by".
func (w *world) runStore(cmd string, a args) bool {
	var number uint64
	if _, err := fmt.Sscan(a.pos(0), &number); err != nil && cmd != "stand-by" {
		return false
	}
	switch cmd {
	case "store":
		m := &message.CommitStore{Seq: number, Last: true, Commits: [][]keyvalue.Change{nil}}
		for _, c := range a.d.CmdArgs[1:] {
			value := []byte(c.Vals[0])
			if text, large := strings.CutSuffix(c.Vals[0], "bytes"); large {
				size := 0
				_, _ = fmt.Sscan(text, &size)
				value = make([]byte, size)
			}
			m.Commits[0] = append(m.Commits[0], keyvalue.Change{Key: c.Key, Value: value})
		}
		w.call(m)
	case "list":
		w.call(&message.ReadStore{Seq: number, Prefix: a.pos(1)})
	case "answer":
		m := &message.StoreAnswer{Seq: number}
		if a.has("refused") {
			m.Reason = offer.ReasonLimitReached
		}
		for _, r := range a.list("revisions") {
			var o kvtable.Outcome
			_, _ = fmt.Sscan(r, &o.Revision)
			m.Outcomes = append(m.Outcomes, o)
		}
		for _, e := range a.list("entries") {
			key, value, _ := strings.Cut(e, "/")
			m.Entries = append(m.Entries, keyvalue.Entry{Key: key, Value: []byte(value)})
		}
		if next := a.str("next", ""); next != "" {
			key, offset, _ := strings.Cut(next, "/")
			m.Next.Key = key
			_, _ = fmt.Sscan(offset, &m.Next.Offset)
		}
		w.master(m)
	case "stand-by":
		w.master(&message.StandBy{})
	default:
		return false
	}
	return true
}
