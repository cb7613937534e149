package wire

import (
	"fmt"

	"github.com/meros-project/meros/internal/core/masterevent"
	"github.com/meros-project/meros/internal/core/message"
)

// AppendEvent appends the encoding of one event of a master's core, [kind, [fields...]], to dst.
func AppendEvent(dst []byte, ev masterevent.Event) ([]byte, error) {
	return write(dst, func(c *codec) {
		p, number := byPointer(ev)
		c.event(&p, number)
	})
}

// DecodeEvent reads what AppendEvent wrote; b holds nothing else.
func DecodeEvent(b []byte) (masterevent.Event, error) {
	var ev masterevent.Event
	if err := read(b, Limits{}, func(c *codec) { c.event(&ev, 0) }); err != nil {
		return nil, err
	}
	return byValue(ev), nil
}

// Kinds of events, which only grow.
const (
	eventReceived = 1 + iota
	eventDisconnected
	eventCommitted
	eventNotCommitted
	eventCalled
	eventTick
	eventFlush
	eventSupplied
	eventBacklog
)

func (c *codec) event(ev *masterevent.Event, number uint8) {
	variant(c, "event", &events, func(masterevent.Event) uint8 { return number }, ev)
}

// byPointer and byValue turn events, which are values to the core, into what the table of kinds holds, and back. An event that is not known
// is nil, which cannot be written.
func byPointer(ev masterevent.Event) (masterevent.Event, uint8) {
	switch ev := ev.(type) {
	case masterevent.Received:
		return &ev, eventReceived
	case masterevent.Disconnected:
		return &ev, eventDisconnected
	case masterevent.Committed:
		return &ev, eventCommitted
	case masterevent.NotCommitted:
		return &ev, eventNotCommitted
	case masterevent.Called:
		return &ev, eventCalled
	case masterevent.Tick:
		return &ev, eventTick
	case masterevent.Flush:
		return &ev, eventFlush
	case masterevent.Supplied:
		return &ev, eventSupplied
	case masterevent.Backlog:
		return &ev, eventBacklog
	}
	return nil, 0
}

func byValue(ev masterevent.Event) masterevent.Event {
	switch ev := ev.(type) {
	case *masterevent.Received:
		return *ev
	case *masterevent.Disconnected:
		return *ev
	case *masterevent.Committed:
		return *ev
	case *masterevent.NotCommitted:
		return *ev
	case *masterevent.Called:
		return *ev
	case *masterevent.Tick:
		return *ev
	case *masterevent.Supplied:
		return *ev
	case *masterevent.Backlog:
		return *ev
	case *masterevent.Flush:
		return *ev
	}
	panic(fmt.Sprintf("wire: event %T is not known", ev))
}

func event[T any](n int, f func(*codec, *T)) kind[masterevent.Event] {
	return of[masterevent.Event](fields(n, f))
}

// events has the fields of each kind of event, in an order that only ever grows at the end.
var events [256]kind[masterevent.Event]

func init() {
	events = [256]kind[masterevent.Event]{
		eventReceived: event(3, func(c *codec, v *masterevent.Received) {
			number(c, &v.Conn)
			text(c, &v.Principal)
			c.anyMessage(&v.Message)
		}),
		eventDisconnected: event(1, func(c *codec, v *masterevent.Disconnected) { number(c, &v.Conn) }),
		eventCommitted: event(2, func(c *codec, v *masterevent.Committed) {
			number(c, &v.Token)
			list(c, &v.Results, (*codec).result)
		}),
		eventNotCommitted: event(2, func(c *codec, v *masterevent.NotCommitted) {
			number(c, &v.Token)
			c.flag(&v.Unknown)
		}),
		eventCalled: event(3, func(c *codec, v *masterevent.Called) {
			number(c, &v.Token)
			text(c, &v.Principal)
			c.operate(&v.Call)
		}),
		eventTick:  of[masterevent.Event](none[masterevent.Tick]),
		eventFlush: of[masterevent.Event](none[masterevent.Flush]),
		eventSupplied: event(1, func(c *codec, v *masterevent.Supplied) {
			list(c, &v.Demands, (*codec).supply)
		}),
		eventBacklog: event(3, func(c *codec, v *masterevent.Backlog) {
			number(c, &v.Conn)
			c.flag(&v.Full)
			c.flag(&v.Reading)
		}),
	}
}

func (c *codec) supply(v *masterevent.Supply) {
	o := c.open(3)
	number(c, &v.Demand)
	text(c, &v.Text)
	c.flag(&v.Coming)
	c.shut(o)
}

func (c *codec) operate(v *message.Operate) {
	o := c.open(18)
	number(c, &v.Seq)
	number(c, &v.Verb)
	text(c, &v.Slave)
	text(c, &v.Framework)
	c.drain(&v.Drain)
	text(c, &v.Role)
	signed(c, &v.Weight)
	c.quantities(&v.Guarantee)
	c.quantities(&v.Limit)
	c.resources(&v.Resources)
	c.flag(&v.Force)
	number(c, &v.Preempt)
	list(c, &v.Quotas, (*codec).roleQuota)
	list(c, &v.Windows, (*codec).window)
	list(c, &v.Machines, (*codec).machine)
	text(c, &v.Task)
	signed(c, &v.Times.Default)
	signed(c, &v.Times.Max)
	c.shut(o)
}

func (c *codec) roleQuota(v *message.Quota) {
	o := c.open(3)
	text(c, &v.Role)
	c.quantities(&v.Guarantee)
	c.quantities(&v.Limit)
	c.shut(o)
}

// anyMessage is a message or nil: a core may be handed that, and refuses it.
func (c *codec) anyMessage(m *message.Message) {
	switch {
	case c.enc && *m == nil:
		c.did(c.w.EncodeNil())
	case c.enc || !c.null():
		c.message(m)
	case c.more():
		c.did(c.r.DecodeNil())
	}
}
