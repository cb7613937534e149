package wire

import (
	"github.com/meros-project/meros/internal/core/kvtable"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/offer/keyvalue"
)

func init() {
	messages[message.KindCommitStore] = msg(fields(7, func(c *codec, v *message.CommitStore) {
		number(c, &v.Seq)
		number(c, &v.Part)
		c.flag(&v.Last)
		list(c, &v.Commits, (*codec).storeCommit)
		signed(c, &v.Limit)
		c.flag(&v.Admits)
		signed(c, &v.Total)
	}))
	messages[message.KindReadStore] = msg(fields(5, func(c *codec, v *message.ReadStore) {
		number(c, &v.Seq)
		text(c, &v.Prefix)
		c.storePlace(&v.From)
		c.flag(&v.One)
		optional(c, &v.View, (*codec).storeQuery)
	}))
	messages[message.KindStoreAnswer] = msg(fields(7, func(c *codec, v *message.StoreAnswer) {
		number(c, &v.Seq)
		number(c, &v.Reason)
		list(c, &v.Outcomes, (*codec).storeOutcome)
		list(c, &v.Entries, (*codec).storeEntry)
		c.storePlace(&v.Next)
		c.flag(&v.Viewed)
		c.storeExcerpts(&v.Excerpts)
	}))
	messages[message.KindAlive] = msg(fields(1, func(c *codec, v *message.Alive) { c.flag(&v.Leaving) }))
	messages[message.KindStandBy] = msg(fields(2, func(c *codec, v *message.StandBy) {
		signed(c, &v.Heartbeat)
		c.flag(&v.Relays)
	}))
	messages[message.KindRelay] = msg(fields(2, func(c *codec, v *message.Relay) {
		number(c, &v.Instance)
		c.blob(&v.Data)
	}))

	ops[registry.OpLeadFramework] = op(2, func(c *codec, v *registry.LeadFramework) {
		text(c, &v.ID)
		c.uuid(&v.Instance)
	})
	ops[registry.OpCommitStore] = op(8, func(c *codec, v *registry.CommitStore) {
		text(c, &v.Framework)
		c.uuid(&v.Instance)
		number(c, &v.Seq)
		number(c, &v.Part)
		c.flag(&v.Last)
		list(c, &v.Commits, (*codec).storeCommit)
		signed(c, &v.Limit)
		signed(c, &v.Total)
	})
	ops[registry.OpReadStore] = op(5, func(c *codec, v *registry.ReadStore) {
		text(c, &v.Framework)
		c.uuid(&v.Instance)
		text(c, &v.Prefix)
		c.storePlace(&v.From)
		c.flag(&v.One)
	})

	records[registry.RecordStore] = record(4, func(c *codec, v *registry.StoreRecord) {
		number(c, &v.Framework)
		number(c, &v.Revision)
		number(c, &v.Seq)
		list(c, &v.Outcomes, (*codec).storeOutcome)
	})
	records[registry.RecordStaged] = record(2, func(c *codec, v *registry.StagedRecord) {
		number(c, &v.Framework)
		c.storeCommit(&v.Changes)
	})
	records[registry.RecordEntry] = record(2, func(c *codec, v *registry.EntryRecord) {
		number(c, &v.Framework)
		c.storeEntry(&v.Entry)
	})
}

func (c *codec) storeCommit(v *[]keyvalue.Change) { list(c, v, (*codec).storeChange) }

func (c *codec) storeChange(v *keyvalue.Change) {
	o := c.open(4)
	text(c, &v.Key)
	c.blob(&v.Value)
	c.flag(&v.Delete)
	number(c, &v.If)
	c.shut(o)
}

func (c *codec) storeEntry(v *keyvalue.Entry) {
	o := c.open(3)
	text(c, &v.Key)
	c.blob(&v.Value)
	number(c, &v.Revision)
	c.shut(o)
}

func (c *codec) storeOutcome(v *kvtable.Outcome) {
	o := c.open(4)
	number(c, &v.Revision)
	number(c, &v.Reason)
	text(c, &v.Key)
	number(c, &v.Has)
	c.shut(o)
}

func (c *codec) storePlace(v *kvtable.Place) {
	o := c.open(2)
	text(c, &v.Key)
	number(c, &v.Offset)
	c.shut(o)
}

func (c *codec) storeResult(v *registry.StoreResult) {
	o := c.open(3)
	list(c, &v.Outcomes, (*codec).storeOutcome)
	list(c, &v.Entries, (*codec).storeEntry)
	c.storePlace(&v.Next)
	c.shut(o)
}

func (c *codec) storeQuery(v *kvtable.Query) {
	o := c.open(3)
	list(c, &v.Places, (*codec).storePlace)
	text(c, &v.Prefix)
	text(c, &v.From)
	c.shut(o)
}

func (c *codec) storeExcerpts(v *kvtable.Excerpts) {
	o := c.open(5)
	list(c, &v.List, (*codec).storeExcerpt)
	text(c, &v.Next)
	signed(c, &v.Limit)
	c.flag(&v.LowMemory)
	c.flag(&v.LowDisk)
	c.shut(o)
}

func (c *codec) storeExcerpt(v *kvtable.Excerpt) {
	o := c.open(6)
	text(c, &v.Key)
	c.flag(&v.Missing)
	number(c, &v.Length)
	number(c, &v.Sum)
	c.blob(&v.Head)
	c.blob(&v.Tail)
	c.shut(o)
}
