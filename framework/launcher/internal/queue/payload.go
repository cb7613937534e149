package queue

import (
	"bytes"
	"hash/crc32"

	"github.com/meros-project/meros/internal/base/keptprefix"
)

// minCold is the size from which an input or a result may leave memory. An input that names a file is
// shorter, so a cold input is never such a reference.
const minCold = 512

// A payload is a job's input, which may be cold: only the store has it then. Its length is always
// known. Asking for the bytes of a cold one is a bug, and must not pass for an empty input.
type payload struct {
	hot  []byte
	cold *coldInput
}

// A coldInput has what it takes to write a record without its input, and to recognize the input again.
type coldInput struct {
	length int32
	head   uint32 // the checksum of what precedes it in the store
	prefix uint64 // the keptprefix.Condition of both
	hash   []byte // the contentHash of a job that has succeeded, if known
}

// A coldResult stands for the Data of a function that has succeeded.
type coldResult struct {
	length int32
	sum    uint32
}

func (p payload) len() int {
	if p.cold != nil {
		return int(p.cold.length)
	}
	return len(p.hot)
}

func (p payload) bytes() []byte {
	if p.cold != nil {
		panic("queue: a cold input is used before it is fetched")
	}
	return p.hot
}

func (j *record) isCold() bool { return j.data.cold != nil || j.hasColdResult() }

func (j *record) hasColdResult() bool { return j.run != nil && j.run.cold != nil }

// mustHaveResult precedes each use of the Data of a job that has succeeded.
func (j *record) mustHaveResult() {
	if j.hasColdResult() {
		panic("queue: a cold result is used before it is fetched")
	}
}

func (j *record) resultLen() int {
	if j.packed != nil {
		return j.packed.resultLen()
	}
	if j.hasColdResult() {
		return int(j.run.cold.length)
	}
	return len(j.run.decisive().Data)
}

// hasLargeInput reports whether the job has an input that could be cold. An array shares its input
// with its members, and a spec with secrets holds it too.
func (j *record) hasLargeInput() bool {
	shared := j.isArray() || j.isMember() || j.secret != nil
	return len(j.data.hot) >= minCold && !shared
}

// hasLargeResult is the same for its result. Lists read those of commands and failures.
func (j *record) hasLargeResult() bool {
	if j.state != succeeded || j.template == nil || !j.template.function {
		return false
	}
	return j.packed == nil && len(j.run.ends[0].Data) >= minCold
}

// hotBytes is the memory that cooling the job would free.
func (j *record) hotBytes() (n int) {
	if j.hasLargeInput() {
		n += len(j.data.hot)
	}
	if j.hasLargeResult() {
		n += len(j.run.ends[0].Data)
	}
	return n
}

// coldBytes is what only the store has of the job.
func (j *record) coldBytes() (n int) {
	if j.data.cold != nil {
		n += j.data.len()
	}
	if j.hasColdResult() {
		n += j.resultLen()
	}
	return n
}

// cool drops the large values of a job whose record is stored as it is.
func (j *record) cool() {
	if j.hasLargeInput() && j.storedHead != 0 {
		head, _ := j.encodeFrame()
		c := &coldInput{length: int32(j.data.len()), head: j.storedHead, prefix: keptprefix.Condition(head, j.data.hot)}
		if j.state == succeeded && j.opts().parent == "" {
			c.hash = j.hashWith(j.data.hot)
		}
		if crc32.ChecksumIEEE(head) == j.storedHead {
			j.data = payload{cold: c}
		}
	}
	if j.hasLargeResult() {
		j.run.dropResult()
	}
	j.detach()
}

func (r *run) dropResult() {
	e := &r.ends[0]
	r.cold = &coldResult{length: int32(len(e.Data)), sum: crc32.ChecksumIEEE(e.Data)}
	e.Data = nil
}

// detach copies the bytes that may be parts of a stored value, which would keep all of it in memory.
func (j *record) detach() {
	if len(j.data.hot) < minCold && !j.isMember() {
		j.data.hot = bytes.Clone(j.data.hot)
	}
	r := j.run
	if r == nil {
		return
	}
	r.hash = bytes.Clone(r.hash)
	for i := range r.ends {
		r.ends[i].Data = bytes.Clone(r.ends[i].Data)
	}
	if r.progress != nil {
		r.progress.Checkpoint = bytes.Clone(r.progress.Checkpoint)
	}
}

// warm takes the job's cold values from its stored record. It changes nothing and reports false
// unless they are the ones that were dropped.
func (j *record) warm(value []byte) bool {
	stored, _, err := decodeFields(value)
	if err != nil || stored.seq != j.seq {
		return false
	}
	if c := j.data.cold; c != nil {
		if _, same := keptprefix.Of(value, c.prefix); !same || stored.data.len() != int(c.length) {
			return false
		}
	}
	if j.hasColdResult() {
		if !stored.finished() || len(stored.run.ends) != 1 {
			return false
		}
		data := stored.run.ends[0].Data
		if *j.run.cold != (coldResult{length: int32(len(data)), sum: crc32.ChecksumIEEE(data)}) {
			return false
		}
		j.run.ends[0].Data, j.run.cold = data, nil
	}
	if j.data.cold != nil {
		j.data = stored.data
	}
	return true
}
