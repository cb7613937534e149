package poolcore

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/meros-project/meros/master/pool"
)

const (
	// maxCalls bounds a pool's creations in flight, and likewise its deletions.
	maxCalls               = 8
	minBackoff, maxBackoff = time.Second, time.Minute
	// A pool is listed more often while a machine boots or is silent.
	listEvery, listOften = 10 * time.Second, 2 * time.Second
	// listingLag is how late a listing may be.
	listingLag = 10 * time.Minute
	// avoidFor is how long a type is avoided after the provider could not make it.
	avoidFor = 3 * time.Minute
	// maxListed bounds the machines of a listing that count, and maxText what is kept of a provider's texts.
	maxListed, maxText = 4 * pool.MaxMachines, 255
)

// failure is an error that lasts.
type failure struct {
	text  string
	since time.Time
}

func (f *failure) set(now time.Time, err error) {
	f.text, f.since = clip(err.Error(), 2*maxText), cmp.Or(f.since, now)
}

// An avoidance keeps a pool from adding a type.
type avoidance struct {
	until time.Time
	why   string // for the queue, which tenants read
	said  string // the provider's error, which may name accounts and is for admins; may be empty
	added string // the record.Added of the refused machine
}

// clip makes a provider's text one short line.
func clip(text string, most int) string {
	return strings.Map(func(r rune) rune {
		if r < ' ' || r >= 0x7f && r < 0xa0 {
			return ' '
		}
		return r
	}, strings.ToValidUTF8(text[:min(len(text), most)], ""))
}

// calls paces one kind of call. After a failure, there is one at a time, ever more slowly.
type calls struct {
	inFlight int
	failures int
	retryAt  time.Time
	// unanswered is since when calls have been made without a success. It is zero while none waits.
	unanswered time.Time
	failure
}

func (k *calls) begin(now time.Time) bool {
	if now.Before(k.retryAt) || k.inFlight >= maxCalls || k.failures > 0 && k.inFlight > 0 {
		return false
	}
	k.inFlight++
	k.unanswered = cmp.Or(k.unanswered, now)
	return true
}

func (k *calls) end(now time.Time, err error) {
	k.inFlight = max(0, k.inFlight-1)
	switch {
	case err == nil:
		k.failures, k.retryAt, k.failure = 0, time.Time{}, failure{}
	case !now.Before(k.retryAt): // calls that fail together count once
		k.retryAt = now.Add(min(minBackoff<<min(k.failures, 10), maxBackoff))
		k.failures++
		k.set(now, err)
	}

	switch {
	case err == nil && k.inFlight > 0:
		k.unanswered = now
	case err == nil, now.Sub(k.unanswered) < silentAfter && k.inFlight == 0: // a prompt error is an answer
		k.unanswered = time.Time{}
	}
}

func (c *Core) scope(p *group) pool.Scope {
	return pool.Scope{Cluster: c.cfg.Cluster, Pool: p.def.Name, Settings: p.def.Settings}
}

// call makes the creations and deletions that are due, those that have failed least first.
func (c *Core) call(p *group) {
	due := slices.DeleteFunc(slices.Clone(p.machines), func(m *machine) bool {
		return m.calling || m.Phase != creating && (m.Phase != deleting || m.deleted || m.present() || c.survey == nil)
	})
	slices.SortStableFunc(due, func(a, b *machine) int { return a.attempts - b.attempts })
	for _, m := range due {
		switch t, defined := p.typeNamed(m.Type); {
		case m.Phase == deleting && p.deletions.begin(c.now):
			c.emit(Delete{p.def.Provider, c.scope(p), pool.Machine{Key: m.key, ID: m.ID, Type: m.Type}})
		case m.Phase == creating && defined && !p.Deleting && p.creations.begin(c.now):
			c.emit(Create{p.def.Provider, pool.Request{Scope: c.scope(p), Key: m.key, Type: t, Attributes: attributesOf(p.def.Name, m.key, t),
				Masters: m.Join.Masters}, m.Join.Pin})
		default:
			continue
		}
		m.calling = true
		m.attempts++
	}
}

func attributesOf(name, key string, t pool.Type) string {
	text := pool.AttributePool + ":" + name + ";" + pool.AttributeMachine + ":" + key
	if t.Reclaimable {
		text += ";" + pool.AttributeReclaimable + ":true"
	}
	if own := strings.Trim(t.Attributes, "; \t\r\n"); own != "" {
		text += ";" + own
	}
	return text
}

func (c *Core) created(p *group, ev Created) {
	rejected := errors.Is(ev.Err, pool.ErrRejected)
	none := rejected || errors.Is(ev.Err, pool.ErrNoCapacity)
	if none {
		p.creations.end(c.now, nil)
	} else {
		p.creations.end(c.now, ev.Err)
	}
	m := p.byKey[ev.Key]
	if m == nil {
		return
	}
	m.calling = false
	switch {
	case ev.Err == nil:
		p.rejected = failure{}
		c.confirm(p, m, ev.Machine)
	case none && m.Phase == creating:
		why, said := "the provider has no capacity", clip(ev.Err.Error(), 2*maxText)
		if rejected {
			why = "the provider has rejected the request"
			p.rejected.set(c.now, ev.Err)
		}
		c.refuse(p, m, why, said)
		c.emit(Note{"machine not available", m.Pool, m.key, m.Type + ": " + said})
		m.Created = c.now // it has cost nothing
		c.forget(p, m)
	}
}

// confirm takes the provider's word that a machine exists, or has ended.
func (c *Core) confirm(p *group, m *machine, reported pool.Machine) {
	if id := clip(reported.ID, maxText); m.ID == "" && id != "" {
		m.ID = id
		c.saveMachine(m)
	}
	if m.Phase == creating {
		c.enter(m, booting, "")
	}
	if !reported.Ended {
		return
	}
	m.ended = true
	switch {
	case m.Phase == booting:
		c.failBoot(p, m, "ended before its slave had registered")
	case m.Phase != deleting:
		c.enter(m, deleting, "the provider has ended it")
	}
}

func (c *Core) deleted(p *group, ev Deleted) {
	p.deletions.end(c.now, ev.Err)
	if m := p.byKey[ev.Key]; m != nil {
		m.calling, m.deleted = false, ev.Err == nil && m.Phase == deleting
	}
}

func (c *Core) list(p *group) {
	every := listEvery
	if !p.known || slices.ContainsFunc(p.machines, func(m *machine) bool { return m.Phase != deleting && !m.present() }) {
		every = listOften
	}
	if c.now.Sub(p.listed) >= every && p.listings.inFlight == 0 && p.listings.begin(c.now) {
		p.listed = c.now
		c.emit(List{p.def.Provider, c.scope(p)})
	}
}

// listed acts on the machines that a listing has. One that it lacks stays as it is.
func (c *Core) listed(p *group, ev Listed) {
	if p.listings.end(c.now, ev.Err); ev.Err != nil {
		return
	}
	p.known = true
	maps.DeleteFunc(p.forgotten, func(_ string, at time.Time) bool { return c.now.Sub(at) > listingLag })
	alive := map[string]bool{} // looked up
	for _, reported := range ev.Machines {
		alive[reported.Key] = alive[reported.Key] || !reported.Ended
	}
	for _, reported := range ev.Machines {
		_, late := p.forgotten[reported.Key]
		switch m := p.byKey[reported.Key]; {
		case reported.Ended && alive[reported.Key]: // an earlier machine with the same key
		case m != nil:
			m.listed = true
			c.confirm(p, m, reported)
		case !late && validKey(reported.Key):
			c.noteStray(p, reported)
		}
	}
	p.unclaimed = slices.DeleteFunc(p.unclaimed, func(m *machine) bool { return m.ended || c.now.Sub(m.Since) > listingLag })

	// Creations whose answers were lost are not repeated once their machines appear, so no success follows.
	pending := p.creations.inFlight > 0 || slices.ContainsFunc(p.machines, (*machine).unconfirmed)
	if !pending && c.now.Sub(p.gaveUp) > shortestRetry {
		p.creations = calls{}
	}
}

func validKey(key string) bool {
	return key != "" && len(key) <= 64 && strings.Trim(key, "abcdefghijklmnopqrstuvwxyz0123456789-") == ""
}

// noteStray remembers a listed machine that has no record. The next survey decides about it.
func (c *Core) noteStray(p *group, reported pool.Machine) {
	i := slices.IndexFunc(p.unclaimed, func(m *machine) bool { return m.key == reported.Key })
	if i < 0 {
		if reported.Ended || len(p.unclaimed) >= maxListed {
			return
		}
		t, known := p.typeNamed(reported.Type)
		if !known { // so that the limit on cost holds whatever it is
			t = slices.MaxFunc(p.def.Types, byPrice)
		}
		i, p.unclaimed = len(p.unclaimed), append(p.unclaimed, &machine{key: reported.Key, listed: true, record: record{Pool: p.def.Name, Type: clip(reported.Type, maxText),
			ID: clip(reported.ID, maxText), Price: t.Price, Created: c.now, Added: "was found at the provider, without a record"}})
	}
	p.unclaimed[i].Since, p.unclaimed[i].ended = c.now, reported.Ended
}
