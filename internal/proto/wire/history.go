package wire

import "github.com/meros-project/meros/internal/core/message"

func historyMessages(t *[256]kind[message.Message]) {
	t[message.KindHistoryQuery] = msg(fields(4, func(c *codec, v *message.HistoryQuery) {
		number(c, &v.Seq)
		c.blob(&v.Filter)
		text(c, &v.Before)
		number(c, &v.Limit)
	}))
	t[message.KindHistoryAnswer] = msg(fields(4, func(c *codec, v *message.HistoryAnswer) {
		number(c, &v.Seq)
		c.blob(&v.Records)
		c.flag(&v.More)
		text(c, &v.Error)
	}))
}
