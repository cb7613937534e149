package mastercore

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/core/kvtable"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer/keyvalue"
)

// store reads: store NUMBER [part/0[/last]] changes, with "+" between commits; a change is key=value, -key, and either with @REVISION or @absent behind
// the key. Or: read NUMBER prefix [from/KEY/OFFSET].
func (w *world) store(verb string, f []string) message.Message {
	seq, err := strconv.ParseUint(f[0], 10, 64)
	require.NoError(w.t, err)
	if verb == "read" {
		m := &message.ReadStore{Seq: seq}
		for _, word := range f[1:] {
			if p := strings.Split(word, "/"); p[0] == "from" {
				offset, err := strconv.ParseUint(p[2], 10, 64)
				require.NoError(w.t, err)
				m.From = kvtable.Place{Key: p[1], Offset: offset}
			} else {
				m.Prefix = word
			}
		}
		return m
	}
	m := &message.CommitStore{Seq: seq, Last: true, Commits: [][]keyvalue.Change{nil}}
	for _, word := range f[1:] {
		last := &m.Commits[len(m.Commits)-1]
		if p := strings.Split(word, "/"); p[0] == "part" {
			m.Part, m.Last = uint32(p[1][0]-'0'), len(p) > 2
			continue
		}
		if word == "+" {
			m.Commits = append(m.Commits, nil)
			continue
		}
		var c keyvalue.Change
		key, value, _ := strings.Cut(word, "=")
		key, c.Delete = strings.CutPrefix(key, "-")
		key, cond, has := strings.Cut(key, "@")
		switch {
		case cond == "absent":
			c.If = keyvalue.Absent
		case has:
			n, err := strconv.ParseUint(cond, 10, 64)
			require.NoError(w.t, err)
			c.If = kvtable.At(n)
		}
		c.Key = key
		if size, large := strings.CutPrefix(value, "bytes/"); large {
			n, err := strconv.Atoi(size)
			require.NoError(w.t, err)
			value = strings.Repeat("x", n)
		}
		c.Value = []byte(value)
		*last = append(*last, c)
	}
	return m
}

func showStored(m *message.StoreAnswer) string {
	s := fmt.Sprintf("store %d:", m.Seq)
	if m.Reason != 0 {
		s += " " + reason(m.Reason)
	}
	for _, o := range m.Outcomes {
		switch {
		case o.Revision != 0:
			s += fmt.Sprintf(" revision %d", o.Revision)
		default:
			s += " " + reason(o.Reason)
			if o.Key != "" {
				s += fmt.Sprintf(" %s has %d", o.Key, o.Has)
			}
		}
	}
	for _, e := range m.Entries {
		value := string(e.Value)
		if len(value) > 20 {
			value = fmt.Sprintf("%d bytes", len(value))
		}
		s += fmt.Sprintf(" %s=%s@%d", e.Key, value, e.Revision)
	}
	if m.Next != (kvtable.Place{}) {
		s += fmt.Sprintf(" next %s/%d", m.Next.Key, m.Next.Offset)
	}
	return s
}
