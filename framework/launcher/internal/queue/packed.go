package queue

import (
	"bytes"
	"encoding/binary"
)

// A packedRun replaces the run of a plain job that has succeeded. Most records are of that kind, and
// each garbage collection would follow all the pointers of their runs.
//
// It is the run's encoding behind a header with what is read often. It is never stored or changed.
type packedRun []byte

// The offsets in a packedRun.
const (
	packedEndedAt     = 0
	packedResultLenAt = 8
	packedRunAt       = 12
)

func packRun(r *run, c *coder) packedRun {
	c.buf = append(c.buf[:0], make([]byte, packedRunAt)...)
	binary.LittleEndian.PutUint64(c.buf[packedEndedAt:], uint64(r.ended))
	binary.LittleEndian.PutUint32(c.buf[packedResultLenAt:], uint32(len(r.ends[0].Data)))
	r.code(c)
	return bytes.Clone(c.buf)
}

func (p packedRun) ended() int64 { return int64(binary.LittleEndian.Uint64(p[packedEndedAt:])) }

func (p packedRun) resultLen() int { return int(binary.LittleEndian.Uint32(p[packedResultLenAt:])) }

// unpack returns the run as a new leader would load it.
func (p packedRun) unpack() *run {
	r := new(run)
	r.code(&coder{buf: p[packedRunAt:], reading: true})
	return r
}

// pack replaces the job's run, if it is that of a plain success.
func (j *record) pack(scratch *coder) {
	r := j.run
	if j.state != succeeded || r == nil || j.template == nil {
		return
	}
	single := !r.group && !j.isArray() && j.opts().parent == ""
	eventful := len(r.past) > 0 || r.progress != nil
	if single && !eventful && j.resultLen() < minCold && !j.hasColdResult() {
		j.run, j.packed = nil, packRun(r, scratch)
	}
}

// readRun returns the run of a job in any state, or nil. It may be a copy: see history.
func (j *record) readRun() *run {
	if j.packed != nil {
		return j.packed.unpack()
	}
	return j.run
}

// ended returns when a finished job's result was decided.
func (j *record) ended() int64 {
	if j.packed != nil {
		return j.packed.ended()
	}
	return j.run.ended
}
