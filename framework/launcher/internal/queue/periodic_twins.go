package queue

import (
	"bytes"

	"github.com/meros-project/meros/framework/internal/sparse"
	"github.com/meros-project/meros/framework/internal/warmcall"
	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/internal/base/jsonzero"
)

// Twins are two periodics of the program that make the same jobs at the same times. They arise when a
// deploy gives a schedule a name, or a rollback takes it away. The new one then replaces the stored one.

// twinOf returns the stored periodic that p renames, or nil. Two that were named on purpose both stay.
func (s *schedules) twinOf(p *periodic) *periodic {
	for name, other := range s.byName.Scan {
		renamedInList := p.Listed && other.Listed
		mayRename := p.hasDefaultName() || other.hasDefaultName() || renamedInList
		if name != p.Name && !s.listed[name] && mayRename && p.isTwinOf(other) {
			return other
		}
	}
	return nil
}

// hasListedTwin reports whether the list already makes p's jobs.
func (s *schedules) hasListedTwin(p *periodic) bool {
	for name, other := range s.byName.Scan {
		if s.listed[name] && p.isTwinOf(other) {
			return true
		}
	}
	return false
}

func (p *periodic) hasDefaultName() bool { return p.Name == p.Task.Task.Name }

// isOfProgram is false for a periodic that was set over HTTP. Such a request changes only the name that
// it was authorized for.
func (p *periodic) isOfProgram() bool { return p.Owner == nil && !p.Origin.RawInput }

func (p *periodic) isTwinOf(other *periodic) bool {
	return p.isOfProgram() && other.isOfProgram() && p.hasTimesOf(&other.Periodic) && sameTask(p.Task, other.Task)
}

// sameTask lets the input of one call have further fields that are zero, since a deploy may add those.
func sameTask(a, b core.Task) bool {
	if NameOf(&a) != NameOf(&b) {
		return false
	}
	if isFunction(&a) && jsonzero.DifferInAddedZeros(inputOfCall(&a), inputOfCall(&b)) {
		b.Task.Data = a.Task.Data
	}
	return bytes.Equal(a.Task.Data, b.Task.Data) && bytes.Equal(sparse.Encode(&a), sparse.Encode(&b))
}

func inputOfCall(t *core.Task) []byte {
	if !warmcall.Is(&t.Task) {
		return t.Task.Data
	}
	_, input := warmcall.Split(t.Task.Data)
	return input
}

// succeed gives p the state of the periodic of its name, or of its twin. Either may be nil. A new
// schedule counts from now; the same one goes on.
func (s *schedules) succeed(p, old, twin *periodic) {
	from := old
	// If both have made p's jobs, an operator may have paused one of them to end that.
	ranTwice := old != nil && twin != nil && p.isTwinOf(old)
	if twin != nil && (!ranTwice || old.Status.Paused) {
		from = twin
	}

	if from != nil {
		p.Last, p.Unserved = from.Last, from.Unserved
		p.Run, p.RunSeq = from.Run, from.RunSeq
		p.Status = from.Status
	}
	if ranTwice {
		p.Last = max(old.Last, twin.Last)
	}
	if from == nil || !from.hasTimesOf(&p.Periodic) {
		p.skipTo(s.now)
	}
	p.schedule(s.now)
}
