package wire

import (
	"github.com/meros-project/meros/internal/core/slaverecord"
	"github.com/meros-project/meros/offer"
)

// AppendRecord appends the encoding of one record of a slave's journal, [kind, [fields...]], to dst.
func AppendRecord(dst []byte, r slaverecord.Record) ([]byte, error) {
	w := NewWriter()
	defer w.Close()
	return w.Record(dst, r)
}

// DecodeRecord reads what AppendRecord wrote; b holds nothing else.
func DecodeRecord(b []byte) (slaverecord.Record, error) {
	var r slaverecord.Record
	if err := read(b, Limits{}, func(c *codec) { c.journalRecord(&r) }); err != nil {
		return nil, err
	}
	return r, nil
}

func (c *codec) journalRecord(r *slaverecord.Record) {
	variant(c, "journal record", &journal, func(r slaverecord.Record) uint8 { return uint8(r.RecordKind()) }, r)
}

// launchedFor is the framework of a launch: the same, at the same place, for all tasks of one message.
func (c *codec) launchedFor(v **offer.Framework) {
	if c.enc && *v != nil {
		if c.wroteFramework.again(c, *v, 1) {
			return
		}
		from := len(c.out.b)
		c.framework(*v)
		c.wroteFramework.keep(c, *v, 1, from)
		return
	}
	always(c, v, (*codec).framework)
}

func line[T any](n int, f func(*codec, *T)) kind[slaverecord.Record] {
	return of[slaverecord.Record](fields(n, f))
}

// journal has the fields of each kind of journal record, in an order that only ever grows at the end.
var journal = [256]kind[slaverecord.Record]{
	slaverecord.RecordRegistered: line(3, func(c *codec, v *slaverecord.Registered) {
		text(c, &v.Cluster)
		c.slave(&v.Slave)
		c.uuid(&v.Proof)
	}),
	slaverecord.RecordReign: line(1, func(c *codec, v *slaverecord.Reign) { number(c, &v.Reign) }),
	slaverecord.RecordLaunched: line(10, func(c *codec, v *slaverecord.Launched) {
		c.launchedFor(&v.Framework)
		text(c, &v.Role)
		always(c, &v.Task, (*codec).task)
		text(c, &v.Container)
		number(c, &v.Group)
		text(c, &v.Executor)
		c.moment(&v.At)
		number(c, &v.Members)
		signed(c, &v.Uptime)
		text(c, &v.Build)
	}),
	slaverecord.RecordUpdated: line(2, func(c *codec, v *slaverecord.Updated) {
		text(c, &v.Framework)
		at := len(c.out.b)
		always(c, &v.Status, (*codec).status)
		if c.enc && v.Encoded != nil && c.err == nil {
			*v.Encoded = string(c.out.b[at:])
		}
	}),
	slaverecord.RecordAcked: line(3, func(c *codec, v *slaverecord.Acked) {
		text(c, &v.Framework)
		text(c, &v.Task)
		c.uuid(&v.UUID)
	}),
	slaverecord.RecordResources: line(4, func(c *codec, v *slaverecord.Resources) {
		c.resources(&v.Total)
		text(c, &v.Framework)
		c.operationStatus(&v.Status)
		c.flag(&v.Acked)
	}),
	slaverecord.RecordDraining: line(1, func(c *codec, v *slaverecord.Draining) { optional(c, &v.Config, (*codec).drain) }),
	slaverecord.RecordExecutorStarted: line(7, func(c *codec, v *slaverecord.ExecutorStarted) {
		c.framework(&v.Framework)
		text(c, &v.Role)
		c.executor(&v.Executor)
		text(c, &v.Container)
		text(c, &v.Token)
		c.resources(&v.Volumes)
		c.flag(&v.Begun)
	}),
	slaverecord.RecordExecutorEnded: line(2, func(c *codec, v *slaverecord.ExecutorEnded) {
		text(c, &v.Framework)
		text(c, &v.Executor)
	}),
	slaverecord.RecordBoot: line(1, func(c *codec, v *slaverecord.Boot) { text(c, &v.ID) }),
	slaverecord.RecordReadied: line(3, func(c *codec, v *slaverecord.Readied) {
		text(c, &v.Framework)
		text(c, &v.Task)
		c.flag(&v.Ready)
	}),
	slaverecord.RecordKilled: line(4, func(c *codec, v *slaverecord.Killed) {
		text(c, &v.Framework)
		text(c, &v.Task)
		optional(c, &v.Policy, (*codec).killPolicy)
		number(c, &v.Reason)
	}),
}
