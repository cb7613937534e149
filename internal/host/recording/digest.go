package recording

import (
	"encoding/binary"
	"math/bits"

	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/storage/memimage"
	"github.com/meros-project/meros/offer"
)

// digest folds effects into a running sum. Of the messages that make up most of the traffic it takes who is told what about which task, and not
// what they pass on as it came (a task's command and resources, a status's message): that is in the events. All else is folded in whole. The later fields are
// scratch, so that hashing needs no memory.
type digest struct {
	sum    memimage.Sum
	hasher *memimage.Hasher

	send    mastercore.Send
	close   mastercore.Close
	propose mastercore.Propose
	answer  mastercore.Answer
	resign  mastercore.Resign
	note    mastercore.Note
	other   mastercore.Effect
}

func newDigest() digest { return digest{hasher: memimage.NewHasher()} }

// Numbers of effects in a digest.
const (
	digestUpdate = iota + 1
	digestAck
	digestLaunch
	digestPing
	digestSend
	digestClose
	digestPropose
	digestAnswer
	digestResign
	digestNote
	digestOther
)

// add folds effects in and returns the sum of all so far, which is never zero.
func (d *digest) add(effects []mastercore.Effect) uint32 {
	sum := d.sum
	for _, e := range effects {
		send, _ := e.(mastercore.Send)
		conn := uint64(send.Conn) << 8
		if m, ok := send.Message.(*message.Update); ok {
			sum = sum.Word(about(conn|digestUpdate|uint64(m.Status.State)<<56^uint64(m.Status.Reason)<<40, &m.Status.UUID))
			if m.Status.UUID.IsZero() { // what the master says of its own accord
				sum = sum.Text(string(m.Status.TaskID))
			}
		} else if m, ok := send.Message.(*message.StatusAck); ok {
			sum = sum.Word(about(conn|digestAck, &m.UUID))
		} else {
			sum = d.rarer(sum, e)
		}
	}
	d.sum = sum
	return uint32(sum^sum>>32) | 1
}

// about makes one word of what is said and of which status. That does not wait for the sum, so the processor does it for several effects at once.
func about(what uint64, u *offer.UUID) uint64 {
	return what*0x9e3779b97f4a7c15 ^ binary.LittleEndian.Uint64(u[:8]) ^ bits.RotateLeft64(binary.LittleEndian.Uint64(u[8:]), 31)
}

// rarer folds in what is neither an update nor its acknowledgement.
func (d *digest) rarer(sum memimage.Sum, e mastercore.Effect) memimage.Sum {
	switch e := e.(type) {
	case mastercore.Send:
		conn := uint64(e.Conn) << 8
		switch m := e.Message.(type) {
		case *message.Launch:
			return d.launch(sum.Word(conn|digestLaunch), m)
		case *message.Ping:
			if sum = sum.Word(conn | digestPing); m.Connected {
				sum = sum.Word(1)
			}
			return sum
		}
		return whole(d, sum.Word(digestSend), &d.send, e)
	case mastercore.Close:
		return whole(d, sum.Word(digestClose), &d.close, e)
	case mastercore.Propose:
		return whole(d, sum.Word(digestPropose), &d.propose, e)
	case mastercore.Answer:
		return whole(d, sum.Word(digestAnswer), &d.answer, e)
	case mastercore.Resign:
		return whole(d, sum.Word(digestResign), &d.resign, e)
	case mastercore.Note:
		return whole(d, sum.Word(digestNote), &d.note, e)
	}
	return whole(d, sum.Word(digestOther), &d.other, e) // slower, and complete
}

// whole folds a value in by all its fields. What is put in scratch is let go again.
func whole[T any](d *digest, sum memimage.Sum, scratch *T, v T) memimage.Sum {
	*scratch = v
	sum = memimage.Add(d.hasher, sum, scratch)
	var none T
	*scratch = none
	return sum
}

// launch folds in which tasks go out together. The master changes nothing else of them, and what it books for them shows in its offers.
func (d *digest) launch(sum memimage.Sum, m *message.Launch) memimage.Sum {
	sum = sum.Text(string(m.Framework.ID)).Text(m.Role)
	if m.Executor != nil {
		executor := m.Executor.Redacted() // as a replay sees it
		sum = memimage.Add(d.hasher, sum, &executor)
	}
	sum = sum.Word(uint64(len(m.Tasks)))
	for i := range m.Tasks {
		sum = sum.Word(uint64(memimage.Sum(0).Text(string(m.Tasks[i].ID))))
	}
	return sum
}
