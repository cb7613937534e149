package sim

import (
	"encoding/binary"
	"fmt"
	"slices"
	"time"

	"github.com/meros-project/meros/internal/core/kvtable"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/keyvalue"
)

// This file is F7 and F8: what a framework's store has answered is there, each call is made once and in order, and nobody writes who was replaced;
// instances that stand by for each other lead one after the other, and a new master keeps the place of the one that led.
//
// A pair is two processes of one program. Whoever leads reads the store and goes on from there. The observer has a model of the store, which it changes
// with each answer. What a leader had not been told when another one reads was made or not: in the order of its calls, up to one of them.
type pair struct {
	w      *World
	d      *dice
	each   [2]*framework
	of     offer.FrameworkID // whose store it is
	shelf  shelf
	reader *keeper    // who has read the store last, and may write
	leads  string     // whom a master has subscribed last
	open   []*keeping // its commits that are not answered, or those of one that died
	hidden uint64     // commits that were made or not, and show in nothing but the next revision
	value  uint64     // that was written last
	well   int64      // when the store has last answered

	asked map[*link]offer.UUID // which session subscribes on a connection; looked up
	reign *reign               // the last one that has begun
	began int64                // when
	heir  offer.UUID           // the session that leads, on record when it began; zero once that was welcomed
}

// A shelf is what the store has: three keys.
type shelf struct {
	last  uint64 // revision
	slots [3]slot
}

// A slot is one key: its value, which is a number and begins size bytes, and its revision.
type slot struct{ value, size, revision uint64 }

const shelfKeys = "abc"

// longValue is the size of some values, which travel in parts.
const longValue = 250_000

// commit is what a commit must come to.
func (s shelf) commit(changes []keyvalue.Change) (shelf, kvtable.Outcome) {
	next := s
	next.last++
	for _, c := range changes {
		i := slices.Index([]byte(shelfKeys), c.Key[0])
		had := s.slots[i].revision
		if c.If == keyvalue.Absent && had != 0 || c.If != keyvalue.Absent && c.If != keyvalue.Any && uint64(c.If) != had {
			return s, kvtable.Outcome{Reason: offer.ReasonConditionFailed, Key: c.Key, Has: had}
		}
		next.slots[i] = slot{}
		if !c.Delete {
			next.slots[i] = slot{binary.BigEndian.Uint64(c.Value), uint64(len(c.Value)), next.last}
		}
	}
	return next, kvtable.Outcome{Revision: next.last}
}

// reads reports whether a list shows the shelf.
func (s shelf) reads(entries []keyvalue.Entry) bool {
	var seen [3]slot
	for _, e := range entries {
		i := slices.Index([]byte(shelfKeys), e.Key[0])
		if i < 0 || len(e.Value) < 8 {
			return false
		}
		seen[i] = slot{binary.BigEndian.Uint64(e.Value), uint64(len(e.Value)), e.Revision}
	}
	return seen == s.slots
}

// A keeping is a call of the store; a read if it has no changes.
type keeping struct {
	token   uint64
	changes []keyvalue.Change
	made    bool // somebody else has read it
}

// A keeper is the program of one process of a pair.
type keeper struct {
	p     *pair
	began bool
	over  bool // it was told that another one leads
	token uint64
	calls []*keeping // not answered, in order
}

func (k *keeper) describe() offer.Framework {
	return offer.Framework{Name: "keeper", Roles: []string{"*"}, FailoverTimeout: 30 * 24 * time.Hour, Principal: "keeper",
		Capabilities: offer.PartitionAware | offer.KillingState | offer.StandBy}
}

func (k *keeper) unfinished(*World) string { return "" }

// died forgets all: another process begins.
func (k *keeper) died() {
	if k.p.reader == k {
		k.p.reader = nil
	}
	k.began, k.over, k.token, k.calls = false, false, 0, nil
}

func (k *keeper) handle(f *framework, m message.Message) (ok, held bool) {
	if f.ended { // what its last session has left
		return true, false
	}
	switch m := m.(type) {
	case *message.Subscribed:
		f.call(&message.Suppress{})
		k.subscribed(f, m.ID)
	case *message.Offers:
		ids := make([]offer.OfferID, len(m.Offers))
		for i := range m.Offers {
			ids[i] = m.Offers[i].ID
		}
		f.call(&message.Decline{Offers: ids})
	case *message.StoreAnswer:
		k.answered(f, m)
	}
	return true, false
}

// subscribed begins with a read.
func (k *keeper) subscribed(f *framework, id offer.FrameworkID) {
	if p := k.p; p.of != id {
		if p.of != "" {
			p.w.violate("F8", "%s is subscribed as %s, and the other one as %s", f.id, id, p.of)
		}
		p.of = id
	}
	if !k.began && f.alive { // it may have died at the call before
		k.began = true
		k.call(f, nil)
	}
}

// begins notes who leads the framework when a master begins to lead the cluster.
func (p *pair) begins(r *reign, view *registry.View) {
	if p == nil {
		return
	}
	p.reign, p.began, p.heir = r, p.w.ns, offer.UUID{}
	if on, ok := view.Framework(p.of); ok {
		p.heir = on.Instance
	}
}

// hears notes which session subscribes.
func (p *pair) hears(l *link, m message.Message) {
	if sub, is := m.(*message.Subscribe); is && p != nil && l != nil {
		p.asked[l] = sub.Nonce
	}
}

// welcomed sees a master let an instance in. Under a new one nobody may take the place of the one on record before that had its time to find it.
func (p *pair) welcomed(r *reign, l *link, m message.Message) {
	sub, is := m.(*message.Subscribed)
	newest := p != nil && (p.reign == nil || p.reign == r) // one before does not know yet, and whom it lets in cannot reach the store
	if is && newest && (l.client.name() == p.each[0].id || l.client.name() == p.each[1].id) {
		p.leads = l.client.name()
	}
	if !is || p == nil || p.reign != r || sub.ID != p.of || p.heir.IsZero() {
		return
	}
	if after := time.Duration(p.w.ns - p.began); p.asked[l] != p.heir && after < 900*time.Millisecond {
		p.w.violate("F8", "%s takes over %v after reign %d has begun: the one that led could not come back", l.client.name(), after, r.number)
	}
	p.heir = offer.UUID{}
}

func (k *keeper) call(f *framework, changes []keyvalue.Change) {
	if !f.alive { // it has died at the call before
		return
	}
	k.token++
	c := &keeping{token: k.token, changes: changes}
	k.calls = append(k.calls, c)
	if changes == nil {
		f.call(&message.ReadStore{Seq: c.token})
		return
	}
	if k.p.reader == k {
		k.p.open = append(k.p.open, c)
	}
	f.call(&message.CommitStore{Seq: c.token, Last: true, Commits: [][]keyvalue.Change{changes}})
}

// draw makes a commit of one or two keys, some with conditions that hold, or do not.
func (p *pair) draw() (changes []keyvalue.Change) {
	for _, i := range p.d.Perm(3)[:1+p.d.IntN(2)] {
		p.value++
		size := 8
		if p.d.chance(0.02) {
			size = longValue
		}
		c := keyvalue.Change{Key: shelfKeys[i : i+1], Value: binary.BigEndian.AppendUint64(make([]byte, 0, size), p.value)[:size], Delete: p.d.chance(0.1)}
		switch p.d.IntN(5) {
		case 0:
			c.If = keyvalue.Condition(p.shelf.last)
		case 1, 2:
			c.If = kvtable.At(p.shelf.slots[i].revision)
		}
		changes = append(changes, c)
	}
	return changes
}

func (k *keeper) answered(f *framework, m *message.StoreAnswer) {
	p, w := k.p, k.p.w
	if len(k.calls) == 0 || k.calls[0].token != m.Seq {
		w.violate("F7", "%s is answered call %d, which is not the next one", f.id, m.Seq)
		return
	}
	c := k.calls[0]
	k.calls = k.calls[1:]
	refused := m.Reason
	if c.changes != nil && refused == offer.ReasonNone && m.Outcomes[0].Revision == 0 && m.Outcomes[0].Reason != offer.ReasonConditionFailed {
		refused = m.Outcomes[0].Reason
	}
	switch {
	case refused == offer.ReasonFrameworkConflict:
		w.note(f.id, "is told that another instance leads")
		k.over = true
	case refused != offer.ReasonNone:
		w.violate("F7", "%s: call %d is refused: %v", f.id, c.token, refused)
	case c.changes == nil && p.reader != k && c.token > 1 || c.changes != nil && p.reader != k:
		if c.changes != nil && m.Outcomes[0].Revision != 0 && !c.made {
			w.violate("F7", "%s was replaced, and its call %d is made as revision %d all the same", f.id, c.token, m.Outcomes[0].Revision)
		}
	case c.changes == nil && p.reader != k && p.leads != f.id: // it stood still since it was answered, and another one leads
	case c.changes == nil && p.reader != k:
		k.takesOver(f, m.Entries)
	case c.changes == nil:
		if !p.shelf.reads(m.Entries) {
			w.violate("F7", "%s reads %s where %+v is", f.id, showEntries(m.Entries), p.shelf)
		}
	default:
		next, want := p.shelf.commit(c.changes)
		if extra := m.Outcomes[0].Revision - want.Revision; want.Revision != 0 {
			if extra <= p.hidden {
				p.shelf.last += extra
				next, want = p.shelf.commit(c.changes)
			}
			p.hidden = 0
		}
		if got := m.Outcomes[0]; got != want {
			w.violate("F7", "%s: call %d gives %+v, must give %+v", f.id, c.token, got, want)
		}
		p.shelf = next
	}
	if c.changes != nil && p.reader == k {
		p.open = slices.DeleteFunc(p.open, func(o *keeping) bool { return o == c })
	}
	if len(k.calls) == 0 && !k.over {
		p.well = w.ns
		k.goOn(f)
	}
}

// takesOver finds out how many of its predecessor's last commits were made.
func (k *keeper) takesOver(f *framework, entries []keyvalue.Entry) {
	p := k.p
	found, n := p.shelf, 0
	for extra := uint64(0); ; extra++ { // of what did not show before
		if extra > p.hidden {
			p.w.violate("F7", "%s reads %s where %+v was, and %d commits were on their way", f.id, showEntries(entries), p.shelf, len(p.open))
			return
		}
		found, n = p.shelf, 0
		found.last += extra
		for ; n < len(p.open) && !found.reads(entries); n++ {
			found, _ = found.commit(p.open[n].changes)
		}
		if found.reads(entries) {
			p.hidden -= extra
			break
		}
	}
	if n > 0 && slices.ContainsFunc(entries, func(e keyvalue.Entry) bool { return e.Revision == found.last }) {
		p.hidden = 0
	}
	for _, c := range p.open[:n] {
		c.made = true
	}
	next, hidden := found, p.hidden
	for i := n; i < len(p.open); i++ { // what leaves everything as it was may have been made too
		var out kvtable.Outcome
		next, out = next.commit(p.open[i].changes)
		if hidden += min(out.Revision, 1); next.reads(entries) {
			for p.hidden = hidden; n <= i; n++ {
				p.open[n].made = true
			}
		}
	}
	if p.shelf.last > 0 {
		p.w.states.reach(StateTookOver)
	}
	p.shelf, p.open, p.reader = found, nil, k
}

func (k *keeper) goOn(f *framework) {
	p, life := k.p, f.life
	wait := p.d.mostly(time.Millisecond, time.Minute)
	if p.w.calm { // it costs time and shows nothing
		wait = p.d.between(10*time.Second, time.Minute)
	}
	p.w.after(wait, func() {
		if f.life != life || f.ended || k.over || len(k.calls) > 0 || !f.alive {
			return
		}
		for range 1 + p.d.IntN(3) {
			k.call(f, p.draw())
		}
		if p.d.chance(0.3) {
			k.call(f, nil)
		}
	})
}

func showEntries(entries []keyvalue.Entry) (s string) {
	for _, e := range entries {
		if len(e.Value) >= 8 {
			s += fmt.Sprintf("%s=%d@%d ", e.Key, binary.BigEndian.Uint64(e.Value), e.Revision)
		}
	}
	return s
}

// replaced lets a process begin anew after the end of its session, as its supervisor would.
func (k *keeper) replaced(f *framework) {
	k.died()
	k.p.w.after(k.p.d.between(time.Second, 20*time.Second), func() {
		if f.ended && !f.alive {
			f.ended, f.why = false, nil
			f.begin()
		}
	})
}

// standBy starts the pair, and later kills, stops or cuts off one of its processes.
func (w *World) standBy(d *dice) {
	if w.pair == nil {
		p := &pair{w: w, d: d, asked: map[*link]offer.UUID{}}
		for i := range p.each {
			p.each[i] = &framework{node: node{w: w, id: fmt.Sprintf("k%d", i+1)}, user: &keeper{p: p}, twin: true}
			w.after(d.between(0, 5*time.Second), p.each[i].restart)
		}
		w.pair = p
		return
	}
	f := w.pair.each[d.IntN(2)]
	switch d.IntN(5) {
	case 0, 1:
		if f.alive {
			f.crash()
			w.after(d.mostly(100*time.Millisecond, 2*time.Minute), f.restart)
		}
	case 2:
		f.pause(d.mostly(time.Second, time.Minute))
	case 3:
		w.forAWhile(w.isolate(&f.node, true, true), d.mostly(time.Second, time.Minute))
	case 4:
		if f.conn != nil {
			f.conn.sever(d.mostly(time.Millisecond, 10*time.Second))
		}
	}
}

// heal brings both processes up.
func (p *pair) heal() {
	if p == nil {
		return
	}
	for _, f := range p.each {
		f.resume()
		f.restart()
	}
}

// unfinished says that nobody leads, since all is calm.
func (p *pair) unfinished() string {
	if p == nil || p.well > p.w.healed {
		return ""
	}
	return "nobody keeps the store of the pair"
}
