package chronoscore

import (
	"maps"
	"slices"
)

// keptRows returns how many rows of a job's history are stored.
func (c *Core) keptRows(s *State) int { return int(min(s.Rows-s.First, uint64(c.cfg.History))) }

// addRow appends to a job's history, which is a ring. While all jobs together exceed maxRows, it
// drops up to two old rows, so that history shrinks before the store fills. The newest row always
// stays.
func (c *Core) addRow(j *job, row Row) {
	if !j.removed {
		s := &j.state
		c.rows -= c.keptRows(s)
		row.Number = s.Rows
		s.Rows++
		p := j.pending()
		for n := 0; n < 2 && c.rows+c.keptRows(s) > c.maxRows && c.keptRows(s) > 1; n++ {
			first := s.Rows - uint64(c.keptRows(s))
			p.trim(first)
			s.First = first + 1
		}
		c.rows += c.keptRows(s)
		p.rows = append(p.rows, row)
		if len(p.rows) > c.cfg.History {
			p.rows = slices.Delete(p.rows, 0, len(p.rows)-c.cfg.History)
		}
	}
	c.markDirty(j)
}

// trim queues the deletion of dropped rows, starting at first.
func (p *pending) trim(first uint64) {
	if !p.trimHistory || first < p.trimFrom {
		p.trimHistory, p.trimFrom = true, first
	}
}

// writeRows appends the writes for a job's new and dropped rows.
func (c *Core) writeRows(e *jobWrite, writes []Write) []Write {
	s, size := &e.job.state, uint64(c.cfg.History)
	name := e.job.def.Name
	if e.trimHistory {
		first := e.trimFrom
		if s.Rows > size {
			first = max(first, s.Rows-size) // earlier slots were reused
		}
		for ; first < s.First; first++ {
			writes = append(writes, Write{Job: name, Gone: GoneRow, Slot: int(first % size)})
		}
	}
	for i := range e.rows {
		if r := &e.rows[i]; r.Number >= s.First {
			writes = append(writes, Write{Job: name, Row: r, Slot: int(r.Number % size)})
		}
	}
	return writes
}

// Refit returns the writes that resize a job's history, given by slot. The newest rows stay and
// move to their slots for the new size. A size of 0 deletes all rows.
func Refit(job string, rows map[int]Row, size int) (writes []Write) {
	end := uint64(0)
	for _, r := range rows {
		end = max(end, r.Number+1)
	}
	kept := map[int]Row{}
	for _, r := range rows {
		if r.Number+uint64(size) >= end && size > 0 {
			kept[int(r.Number%uint64(size))] = r
		}
	}
	for _, slot := range slices.Sorted(maps.Keys(rows)) {
		if _, taken := kept[slot]; !taken {
			writes = append(writes, Write{Job: job, Gone: GoneRow, Slot: slot})
		}
	}
	for _, slot := range slices.Sorted(maps.Keys(kept)) {
		r := kept[slot]
		if old, there := rows[slot]; !there || old.Number != r.Number {
			writes = append(writes, Write{Job: job, Row: &r, Slot: slot})
		}
	}
	return writes
}
