package controllercore

import (
	"errors"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strings"

	"github.com/meros-project/meros/offer"
)

// The limits of one object.
const (
	MaxEdits         = 2000 // of a pass; each takes up to two changes of a commit
	maxObjectTasks   = 10_000
	maxSplitTasks    = 50_000 // with Config.SplitPasses: one for each slave, also the absent ones
	maxGroup         = 256
	maxTemplateBytes = 1 << 20
	maxResultBytes   = 1 << 20
	smallResultBytes = 1 << 10 // is kept even beyond a cap
	maxMessageBytes  = 1 << 10
	maxErrorBytes    = 8 << 10
	maxWhyBytes      = 256
)

// What ValidName and ValidKey accept. Together they fit a task's ID.
const (
	AllowedNames = "1 to 63 lower-case letters, digits, dots and dashes, beginning with a letter or a digit"
	AllowedKeys  = "1 to 80 letters, digits, dots, dashes and underscores"
)

var (
	names = regexp.MustCompile(`^[a-z0-9][a-z0-9.-]*$`)
	keys  = regexp.MustCompile(`^[A-Za-z0-9._-]+$`)
)

// ValidName reports whether a kind or an object may have a name.
func ValidName(name string) bool { return len(name) <= 63 && names.MatchString(name) }

// ValidKey reports whether a task may have a key.
func ValidKey(key string) bool { return len(key) <= 80 && keys.MatchString(key) }

func clip(text string, limit int) string {
	if len(text) > limit {
		text = text[:limit] + "..."
	}
	return strings.ToValidUTF8(text, "?")
}

// Usage counts what objects hold. As a limit, a zero field means none.
type Usage struct{ Objects, Tasks, Bytes, ServiceNames int }

func (u Usage) plus(v Usage, times int) Usage {
	return Usage{u.Objects + times*v.Objects, u.Tasks + times*v.Tasks, u.Bytes + times*v.Bytes, u.ServiceNames + times*v.ServiceNames}
}

// A Share is what an owner may have, and how much all may have before that owner is refused.
type Share struct{ Own, All Usage }

type accounts struct {
	all     Usage
	byOwner map[string]Usage
}

// A charge is what the accounts have for an object, including its commit in flight.
type charge struct {
	Usage
	owner string
}

func (r *Record) usage() Usage {
	if r.Generation == 0 {
		return Usage{}
	}
	return Usage{Objects: 1, Bytes: len(r.Spec) + len(r.Status)}
}

// usage counts an object with further tasks. Idle volumes count as a task.
func (o *object) usage(more ...*task) Usage {
	u := o.Record.usage()
	u.Bytes += o.attachments.bytes()
	for _, t := range more {
		if _, replacesIdle := o.tasks.Get(t.key); replacesIdle {
			u.Tasks--
		}
	}
	var services []string
	for _, t := range append(o.tasks.Values(), more...) {
		u.Tasks += max(len(t.Members), 1)
		u.Bytes += t.size
		if t.Idle {
			continue
		}
		for i, x := range t.template.Tasks() {
			u.Bytes += len(t.Members[i].Data)
			if name, _ := x.Task.Service(); name != "" {
				services = append(services, name)
			}
		}
	}
	slices.Sort(services)
	u.ServiceNames = len(slices.Compact(services))
	return u
}

func (c *Core) charge(o *object, owner string, u Usage) {
	add := func(times int) {
		a := &c.accounts
		a.all = a.all.plus(o.charged.Usage, times)
		a.byOwner[o.charged.owner] = a.byOwner[o.charged.owner].plus(o.charged.Usage, times)
		if a.byOwner[o.charged.owner] == (Usage{}) {
			delete(a.byOwner, o.charged.owner)
		}
	}
	add(-1)
	o.charged = charge{u, owner}
	add(1)
}

// chargeResult counts a member's new result, unless there is no room for it. A store that one tenant's
// results have filled would hold up the launches of all. The members of a group share their room.
func (c *Core) chargeResult(ref memberRef, size int) error {
	o, members := ref.object, ref.task.Members
	if room := maxResultBytes / len(members); size > room {
		return fmt.Errorf("it is too large (allowed: at most %d)", room)
	}
	next := o.charged.plus(Usage{Bytes: size - len(members[ref.index].Data)}, 1)
	if size > smallResultBytes {
		if r := c.checkUsage(o, o.charged.owner, next, &Share{Usage{Bytes: o.OwnBytes}, Usage{Bytes: o.AllBytes}}); r != nil {
			return errors.New(r.Message)
		}
	}
	c.charge(o, o.charged.owner, next)
	return nil
}

// A bound is a limit that applies to an object, and the usage that counts against it.
type bound struct {
	who        string
	has, limit Usage
	taskField  string // the setting that limits the tasks
}

// bounds returns all limits of an object, as they would be used if the object had the usage next.
func (c *Core) bounds(o *object, owner string, next Usage, share *Share) [4]bound {
	growth := next.plus(o.charged.Usage, -1)
	all, own := c.accounts.all.plus(growth, 1), c.accounts.byOwner[owner].plus(growth, 1)
	if owner != o.charged.owner {
		own = own.plus(o.charged.Usage, 1)
	}
	if share == nil {
		share = &Share{}
	}
	ownTasks := maxObjectTasks
	if c.cfg.SplitPasses {
		ownTasks = maxSplitTasks
	}

	return [...]bound{
		{"it", next, Usage{Tasks: ownTasks}, "the limit of one object"},
		{"the kind", all, c.cfg.Limits, "Config.MaxTasks"},
		{"its owner", own, share.Own, `the cap "instances"`},
		{"all tenants", all, share.All, "their part of Config.MaxTasks"},
	}
}

// checkUsage refuses an object's growth beyond a limit. An object that is over one may still shrink.
func (c *Core) checkUsage(o *object, owner string, next Usage, share *Share) *offer.Refusal {
	growth := next.plus(o.charged.Usage, -1)
	counts := func(u Usage) [4]int { return [...]int{u.Objects, u.Tasks, u.Bytes, u.ServiceNames} }
	for _, l := range c.bounds(o, owner, next, share) {
		for i, what := range [...]string{"objects", "tasks", "bytes", "service names"} {
			if has, limit := counts(l.has)[i], counts(l.limit)[i]; counts(growth)[i] > 0 && limit > 0 && has > limit {
				return c.refusal(offer.ReasonLimitReached, o.name, "%s would have %d %s (allowed: at most %d)", l.who, has, what, limit)
			}
		}
	}
	return nil
}

// A TaskLimit is the tightest limit on the number of an object's tasks. The zero value is no limit.
type TaskLimit struct{ tightest bound }

// taskLimit uses the caps as of the object's last authorization. Before the first it knows none, so a
// pass may fail once.
func (c *Core) taskLimit(o *object) (l TaskLimit) {
	for _, b := range c.bounds(o, o.Owner.Name, o.charged.Usage, o.share) {
		if next := (TaskLimit{b}); next.RoomAfter(nil) < l.RoomAfter(nil) {
			l = next
		}
	}
	return l
}

// RoomAfter returns how many more tasks fit beside these starts. It is negative beyond the limit.
func (l TaskLimit) RoomAfter(starts []Start) int {
	if l.tightest.limit.Tasks == 0 {
		return math.MaxInt
	}

	room := l.tightest.limit.Tasks - l.tightest.has.Tasks
	for i := range starts {
		room -= len(starts[i].Tasks())
	}
	return room
}

// String says whose limit it is, and where it is set.
func (l TaskLimit) String() string {
	return fmt.Sprintf("%s may have at most %d tasks (%s)", l.tightest.who, l.tightest.limit.Tasks, l.tightest.taskField)
}
