package wire

import "github.com/meros-project/meros/internal/core/registry"

func init() {
	ops[registry.OpChangeItems] = op(1, func(c *codec, v *registry.ChangeItems) { list(c, &v.Changes, (*codec).itemChange) })
	records[registry.RecordItem] = record(4, func(c *codec, v *registry.Item) {
		text(c, &v.Kind)
		text(c, &v.Key)
		number(c, &v.Version)
		c.blob(&v.Value)
	})
}

func (c *codec) itemChange(v *registry.ItemChange) {
	o := c.open(4)
	text(c, &v.Kind)
	text(c, &v.Key)
	number(c, &v.Version)
	c.blob(&v.Value)
	c.shut(o)
}
