package sim

import (
	"slices"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/internal/core/slavecore"
	"github.com/meros-project/meros/internal/proto/wire"
	"github.com/meros-project/meros/offer"
)

// head is how the last batch began: the next is mostly of the same cluster and reign.
type head struct {
	cluster offer.ClusterID
	reign   uint64
	bytes   []byte
	at      int
}

// carry takes an envelope over the wire: it is encoded for the trace always, and decoded again for the seeds that say so.
func (w *World) carry(e message.Envelope) message.Envelope {
	if h := &w.head; h.bytes == nil || h.reign != e.Reign || h.cluster != e.Cluster {
		h.bytes, h.at = wire.OpenBatch(h.bytes[:0], e.Cluster, e.Reign)
		h.cluster, h.reign = e.Cluster, e.Reign
	}
	b, at := append(w.sent[:0], w.head.bytes...), w.head.at
	b, err := w.writer.Message(b, e.Message)
	if err != nil {
		w.violate("wire", "message of kind %d: %v", e.Message.Kind(), err)
		return e
	}
	wire.CloseBatch(b, at, 1)
	w.trace.mix(b)
	w.sent = b
	if !w.cfg.Wire {
		return e
	}
	out, err := wire.DecodeBatch(nil, slices.Clone(b)) // what is decoded may refer to it
	if err != nil || len(out) != 1 {
		w.violate("wire", "message of kind %d came back as %d: %v", e.Message.Kind(), len(out), err)
		return e
	}
	return out[0]
}

func (w *World) carryEntry(e registry.Entry) registry.Entry {
	b, err := wire.AppendEntry(nil, e)
	if err != nil {
		w.violate("wire", "entry: %v", err)
		return e
	}
	w.trace.mix(b)
	if !w.cfg.Wire {
		return e
	}
	out, err := wire.DecodeEntry(b)
	if err != nil {
		w.violate("wire", "entry: %v", err)
		return e
	}
	return out
}

func (w *World) carryJournal(records []slavecore.Record) []slavecore.Record {
	if !w.cfg.Wire {
		return append([]slavecore.Record(nil), records...)
	}
	out := make([]slavecore.Record, len(records))
	for i, r := range records {
		b, err := wire.AppendRecord(nil, r)
		if err == nil {
			out[i], err = wire.DecodeRecord(b)
		}
		if err != nil {
			w.violate("wire", "journal record %d: %v", i, err)
			return records
		}
	}
	return out
}
