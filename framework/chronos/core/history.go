package core

import (
	"maps"
	"slices"
)

// kept is how many rows of a job's history are stored.
func (c *Core) kept(s *State) int { return int(min(s.Rows-s.First, uint64(c.cfg.History))) }

// row adds a line to the history, whose oldest it takes the place of. When all jobs together have more than they may, it takes the places of two, so that
// histories become shorter and not the store too full for what matters. The last one stays.
func (c *Core) row(j *job, row Row) {
	if !j.removed {
		s := &j.state
		c.rows -= c.kept(s)
		row.Number = s.Rows
		s.Rows++
		p := j.pending()
		for n := 0; n < 2 && c.rows+c.kept(s) > c.maxRows && c.kept(s) > 1; n++ {
			first := s.Rows - uint64(c.kept(s))
			p.trim(first)
			s.First = first + 1
		}
		c.rows += c.kept(s)
		if p.rows = append(p.rows, row); len(p.rows) > c.cfg.History {
			p.rows = slices.Delete(p.rows, 0, len(p.rows)-c.cfg.History)
		}
	}
	c.dirty(j)
}

// trim has the rows from first on removed that are not kept any more.
func (p *pending) trim(first uint64) {
	if !p.trims || first < p.cut {
		p.trims, p.cut = true, first
	}
}

// writeRows writes what has come to a job's history and removes what was taken from it.
func (c *Core) writeRows(e *entry, writes []Write) []Write {
	s, size := &e.job.state, uint64(c.cfg.History)
	name := e.job.def.Name
	if e.trims {
		first := e.cut
		if s.Rows > size {
			first = max(first, s.Rows-size) // those before have lost their places to others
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

// Refit has a job's history, which is given by slots, fit another size than it was written with: its last rows stay, each in the slot that it has now. A
// size of 0 takes all away.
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
