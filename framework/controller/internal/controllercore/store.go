package controllercore

import (
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/meros-project/meros/framework/internal/recovery"
	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/keyvalue"
)

// The keys of the store. All values are JSON. Outcomes may be stored in several commits, in the order of
// their keys: a wipe is then stored before its task's record is deleted, and that before its template.
const (
	absenceKey     = "absences"  // an absenceRecord
	wipePrefix     = "destroy/"  // TASK-ID: a wipeRecord
	epochKey       = "epoch"     // a recent leader epoch
	eventPrefix    = "event/"    // NAME: an inbox
	expiryKey      = "expiry"    // a runclock.Clock
	lossPrefix     = "loss/"     // NAME: a lossRecord
	objectPrefix   = "object/"   // NAME: a Record
	restoredKey    = "restored"  // when the kind last resumed from a backup
	taskPrefix     = "task/"     // NAME/KEY: a taskRecord; NAME/~meta: a storedMetadata
	templatePrefix = "template/" // NAME/KEY: a Template
	valuePrefix    = "value/"    // NAME: a list of valueRecord
)

const (
	// A commit of outcomes ends at partChanges, or before it exceeds partBytes.
	partChanges = 1000
	partBytes   = 1 << 20
	saveAgain   = time.Second
	// wipeFor is how long new leaders go on waiting for the slave of volumes that are to be destroyed.
	wipeFor = 90 * 24 * time.Hour
	// restoreHold outlasts the launcher's own hold, so that the first passes see what it has found.
	restoreHold = recovery.SlaveReturn + 3*time.Second
)

// A Record is an object as it is stored.
type Record struct {
	Version              int `json:",omitempty"`
	Generation, Observed int64
	Updated              time.Time
	// Editor has written the spec last, if that was not Owner.
	Owner, Editor Caller          `json:",omitzero"`
	Spec, Status  json.RawMessage `json:",omitempty"`
	// Protect is nil if the object has never had a budget. Zero overrides what tasks were launched with.
	Protect                     *int `json:",omitempty"`
	Deleting, Finalized, Forced bool `json:",omitempty"`
	// Sets are the minimums of its named sets of replicas. Older programs drop them.
	Sets []offer.Budget `json:",omitempty"`
	// AwaitsData has new volumes wait for their data; see volume_await.go.
	AwaitsData bool `json:",omitempty"`
	// OwnBytes and AllBytes are those of the Share at the last Start, and bound its tasks' results.
	OwnBytes, AllBytes int `json:",omitempty"`
	// ExpiringSince is when passes began to ask for DeleteAfter. Older programs drop it.
	ExpiringSince time.Time `json:",omitzero"`
	// Access is the policy's service_access as of the last change of Spec. Tasks that set none get it.
	Access offer.ServiceAccess `json:",omitzero"`
	// Requests has the IDs of the last changes, so that one which is repeated is not applied again.
	Requests []string `json:",omitempty"`
}

type taskRecord struct {
	ID       offer.TaskID
	Serial   int64         // orders tasks by age
	Revision string        `json:",omitempty"`
	Progress core.Progress `json:",omitzero"`
	Members  []member      `json:",omitempty"`
	Why      string        `json:",omitempty"` // how the last attempt ended
	// Set names the set of replicas whose budget it has, in place of the object's. Older programs drop it.
	Set string `json:",omitempty"`
	// ChecksFields has its function decline a field that it lacks. It is false for a task that an older
	// program has stored, whose input may have fields that are long gone.
	ChecksFields bool `json:",omitempty"`
	// Live means that an attempt may be running, and Idle that only the key's volumes are left.
	Live, Ended, Stopping, Idle bool `json:",omitempty"`
	// Kept has a Stopping task keep its record until it is stopped again. Older programs drop it.
	Kept bool `json:",omitempty"`
	// BelowBudget has the task killed even if the budget needs it.
	BelowBudget bool `json:",omitempty"`
	// Wipe destroys the volumes once the task has ended.
	Wipe       bool   `json:",omitempty"`
	VolumeRole string `json:",omitempty"` // empty without volumes
	// Empty has the numbers of the volumes that await data.
	Empty []int `json:",omitempty"`
	// LostOn names the gone slave that had the awaited data, if that is certain. Older programs drop it.
	LostOn string `json:",omitempty"`
	// Verified is the time of the last restore, if its volumes were listed or made since then.
	Verified time.Time `json:",omitzero"`
	// Outranks is the latest generation of the key's volumes that an operator has decided against.
	Outranks int64 `json:",omitempty"`
	// Crashes counts the failures up to Crashed that followed each other within crashWindow.
	Crashes int       `json:",omitempty"`
	Crashed time.Time `json:",omitzero"`
}

// A member is the place and the status of a task's last attempt.
type member struct {
	At      core.Placed `json:",omitzero"`
	State   offer.State
	Source  offer.Source       `json:",omitempty"`
	Reason  int                `json:",omitempty"` // a number, so that one of a newer slave is read back
	Message string             `json:",omitempty"`
	Data    []byte             `json:",omitempty"`
	Time    time.Time          `json:",omitzero"`
	Healthy *bool              `json:",omitempty"`
	Exit    *offer.Exit        `json:",omitempty"`
	Check   *offer.CheckResult `json:",omitempty"`

	// Build is that of the slave when it launched an endless function. Outdated is as in offer.Status.
	Build    string `json:",omitempty"`
	Outdated bool   `json:",omitempty"`
}

type wipeRecord struct {
	Role  string
	Since time.Time
}

func (o *object) key(prefix string, t *task) string { return prefix + o.name + "/" + t.key }

// entry sets a key, or deletes it if value is nil.
func entry(key string, value any) keyvalue.Change {
	if value == nil {
		return keyvalue.Change{Key: key, Delete: true}
	}
	text, err := json.Marshal(value)
	if err != nil {
		panic(fmt.Sprintf("controller: encode %s: %v", key, err))
	}
	return keyvalue.Change{Key: key, Value: text}
}

// save has an entry stored before the object's next pass, and before the launcher's batch is answered.
func (c *Core) save(o *object, key string, value any) {
	o.unsaved.Set(key, value)
	c.batch.unsaved.Insert(o.name)
	c.enqueue(o)
}

func (c *Core) saveOutcomes(o *object) {
	var changes []keyvalue.Change
	var values []any
	for size := 0; o.unsaved.Len() > 0 && len(changes) < partChanges; {
		key, value, _ := o.unsaved.Min()
		change := entry(key, value)
		size += len(change.Value)
		if size > partBytes && len(changes) > 0 {
			break
		}
		o.unsaved.Delete(key)
		changes, values = append(changes, change), append(values, value)
	}
	c.commit(o, changes, false, func(err *offer.Refusal) {
		switch {
		case err != nil:
			for i, change := range changes {
				if _, newer := o.unsaved.Get(change.Key); !newer {
					o.unsaved.Set(change.Key, values[i])
				}
			}
			if o.Deleting && err.Reason == offer.ReasonLimitReached {
				c.dropResults(o)
			}
			c.setTimer(&o.retry, saveAgain, func() { c.enqueue(o) })
			if o.Generation > 0 && o.err == "" {
				c.failPass(o, "store the state of its tasks: "+err.Message)
			}
		case o.unsaved.Len() == 0:
			c.batch.unsaved.Delete(o.name)
		}
		c.finishBatch(err)
	})
}

// dropResults makes room in a full store, so that an object whose results have filled it can be deleted.
func (c *Core) dropResults(o *object) {
	for _, t := range o.tasks.Values() {
		for i := range t.Members {
			if m := &t.Members[i]; m.Data != nil {
				m.Data = nil
				c.save(o, o.key(taskPrefix, t), &t.taskRecord)
			}
		}
	}
}

// finishBatch answers the launcher when all outcomes are stored, or one is refused. It then delivers
// later ones too, such as the ends that make room in a full store.
func (c *Core) finishBatch(err *offer.Refusal) {
	b := &c.batch
	if b.token == 0 || err == nil && b.unsaved.Len() > 0 {
		return
	}
	if err == nil {
		b.redelivery.Stored()
	}
	c.effect(Stored{b.token, err})
	b.token = 0
}

func (c *Core) load(ev Loaded) {
	c.changes.leader = c.now.UnixNano()
	var epoch uint64
	l := loader{stored: map[string][]byte{}, decoded: map[string]*Template{}}
	for _, e := range ev.Entries {
		if path, is := strings.CutPrefix(e.Key, templatePrefix); is {
			l.stored[path] = e.Value
		} else if e.Key == epochKey {
			epoch, _ = strconv.ParseUint(string(e.Value), 10, 64) // it is written again if it is zero
		}
	}
	c.effect(Continue{epoch})
	c.onHold, c.epoch = ev.OnHold, ev.Epoch
	c.held = c.onHold || recovery.RolledBack(epoch, ev.Epoch)
	c.survey.restored = c.held
	for _, e := range ev.Entries {
		c.loadEntry(&l, e)
	}
	for _, o := range c.objects.Values() {
		c.resume(o)
	}
	for _, e := range l.inputs {
		c.loadInputs(e)
	}
	for _, e := range l.losses {
		c.loadLoss(e)
	}
	c.surveyNow()                     // there may be volumes of objects that the store lacks
	c.out = append(c.out, l.wipes...) // the launcher refuses a task whose volumes it is destroying
	switch {
	case c.onHold:
		c.reviewProblems()
	case c.held:
		c.awaitSlaves()
	case recovery.EpochOutdated(epoch, ev.Epoch):
		c.save(c.system, epochKey, ev.Epoch)
	}
}

func (c *Core) resumed() {
	if c.onHold {
		c.onHold = false
		c.awaitSlaves()
		c.reviewProblems()
	}
}

// awaitSlaves lets passes run once the slaves have had time to report after a restore.
func (c *Core) awaitSlaves() {
	c.restored = c.now.UTC().Round(0)
	c.setTimer(&c.system.wake, restoreHold, func() {
		c.held = false
		c.surveyNow()
		c.save(c.system, epochKey, c.epoch)
		c.save(c.system, restoredKey, c.restored)
		for _, o := range c.objects.Values() {
			c.enqueue(o)
		}
	})
}

// limitRestored corrects the time of a restore that lies in the future. Otherwise a kind that skips the
// work due before that time would do nothing until then.
func (c *Core) limitRestored(now time.Time) {
	if c.restored.After(now) {
		c.restored = now
		c.save(c.system, restoredKey, now)
	}
}

type loader struct {
	stored  map[string][]byte    // templates that no task has claimed, by NAME/KEY
	decoded map[string]*Template // by their text
	wipes   []Effect
	inputs  []keyvalue.Entry
	losses  []keyvalue.Entry
}

// loadEntry reads one entry. They come in the order of their keys.
func (c *Core) loadEntry(l *loader, e keyvalue.Entry) {
	prefix, path, _ := strings.Cut(e.Key, "/")
	name, key, _ := strings.Cut(path, "/")
	switch prefix + "/" {
	case absenceKey + "/":
		c.loadAbsences(e.Value)
	case expiryKey + "/":
		c.loadExpiryClock(e.Value)
	case restoredKey + "/":
		_ = json.Unmarshal(e.Value, &c.restored) // it stays zero if the entry is damaged
	case wipePrefix:
		var w wipeRecord
		if json.Unmarshal(e.Value, &w) == nil && c.now.Sub(w.Since) < wipeFor {
			l.wipes = append(l.wipes, Wipe{offer.TaskID(path), w.Role})
			c.survey.wiping[offer.TaskID(path)] = true
		} else {
			c.save(c.system, e.Key, nil)
		}
	case objectPrefix:
		o := c.objectNamed(name)
		if err := json.Unmarshal(e.Value, &o.Record); err != nil {
			o.Record = Record{}
		}
	case lossPrefix:
		l.losses = append(l.losses, e)
	case valuePrefix, eventPrefix:
		l.inputs = append(l.inputs, e)
	case taskPrefix:
		o := c.objectNamed(name)
		if key == metadataKey {
			o.hasMeta = true
			c.loadAttachment(o, e, &o.meta)
			return
		}
		t, err := l.decodeTask(path, e.Value)
		if err != nil {
			o.damaged = append(o.damaged, e.Key, templatePrefix+path)
			c.freeze(o, fmt.Sprintf("the record of its task %q is damaged: %v", key, err))
			return
		}
		t.key, c.serial = key, max(c.serial, t.Serial)
		o.tasks.Set(key, t)
		c.beginUptime(t)
	case templatePrefix:
		if _, orphaned := l.stored[path]; orphaned {
			c.save(c.objectNamed(name), e.Key, nil)
		}
	}
}

func (l *loader) decodeTask(path string, value []byte) (*task, error) {
	t := &task{}
	err := json.Unmarshal(value, &t.taskRecord)
	if err == nil && t.Idle && t.Stopping && t.Ended && !t.Live && len(t.Members) == 0 {
		return t, nil
	}
	text := l.stored[path]
	delete(l.stored, path)
	t.template, t.size = l.decoded[string(text)], len(text)
	if err == nil && t.template == nil {
		t.template = new(Template)
		if err = json.Unmarshal(text, t.template); err == nil {
			l.decoded[string(text)] = t.template
		}
	}
	if err == nil && (t.Idle || len(t.Members) == 0 || len(t.Members) != len(t.template.Tasks())) {
		err = errors.New("it does not fit its template")
	}
	return t, err
}

// resume takes a loaded object's tasks over. Those of a frozen one go on, too.
func (c *Core) resume(o *object) {
	switch {
	case o.Generation <= 0:
		o.Generation = 1
		c.freeze(o, "its record is damaged")
	case o.Version > c.cfg.Version:
		c.freeze(o, fmt.Sprintf("it has version %d, and the leading instance knows only version %d; it resumes when the newer program leads", o.Version, c.cfg.Version))
	}
	c.sendBudgets(o, &Record{})
	var stopped []*task
	tasks := o.tasksByAge()
	for _, t := range tasks {
		if !t.Ended {
			c.launchOrPark(o, t)
			if t.Stopping {
				stopped = append(stopped, t)
			}
		}
	}
	c.kill(o, stopped, nil)
	for _, t := range tasks {
		c.settle(o, t)
	}
	c.charge(o, o.Owner.Name, o.usage())
	c.markChanged(o)
}

func (c *Core) freeze(o *object, why string) {
	o.frozen, o.failingSince = clip("is frozen, because "+why, maxErrorBytes)+" (allowed meanwhile: a forced deletion)", c.now
	c.effect(Warn{o.name, o.frozen})
	c.publish(o)
}
