package controllercore

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/meros-project/meros/internal/base/phrase"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/keyvalue"
)

const (
	// metadataKey is no valid key of a task.
	metadataKey   = "~meta"
	maxLabels     = 32
	maxLabelBytes = 256
)

// Metadata is the part of an object that is stored beside its Record.
type Metadata struct {
	// UID tells this creation of the object from others of its name. Like Created, it is zero if
	// an early release has created the object.
	UID     string            `json:"ID,omitempty"`
	Created time.Time         `json:",omitzero"`
	Labels  map[string]string `json:",omitempty"` // replaced, never changed
	// Senders have given it values or events, so their rights bound its tasks.
	Senders []Caller `json:",omitempty"`
	Blocked *Mark    `json:",omitempty"`
}

// storedMetadata is stored like the record of an idle task without volumes, which a release without
// metadata kept, and deleted with its object. Values and events need this entry. No field of Metadata
// but UID may have the JSON name of one of taskRecord.
type storedMetadata struct {
	*Metadata
	Ended, Stopping, Idle bool
}

func (m *Metadata) stored() storedMetadata {
	return storedMetadata{Metadata: m, Ended: true, Stopping: true, Idle: true}
}

func (o *object) metadataKey() string { return taskPrefix + o.name + "/" + metadataKey }

// attachments are the parts of an object that have keys of their own, apart from tasks. Their slices
// are replaced and never changed, because passes and replies share them.
type attachments struct {
	meta    Metadata
	hasMeta bool // the store has the entry, or is about to
	values  []valueRecord
	inbox   inbox
}

func (a *attachments) bytes() int {
	n := valueBytes(a.values) + len(a.inbox.Seen)*seenBytes
	for _, e := range a.inbox.Pending {
		n += len(e.Payload)
	}
	for _, key := range slices.Sorted(maps.Keys(a.meta.Labels)) {
		n += len(key) + len(a.meta.Labels[key])
	}
	return n
}

// attachmentChanges returns the entries that turn the object's attachments into next.
func (o *object) attachmentChanges(next *attachments) (changes []keyvalue.Change) {
	if !slices.EqualFunc(next.values, o.values, valueRecord.equal) {
		changes = append(changes, entry(valuePrefix+o.name, next.values))
	}
	if len(next.inbox.Pending) != len(o.inbox.Pending) { // no commit both adds and removes events
		changes = append(changes, entry(eventPrefix+o.name, next.inbox))
	}
	needsMeta := len(changes) > 0 && !o.hasMeta
	if needsMeta || !next.meta.equal(&o.meta) {
		next.hasMeta = true
		changes = append(changes, entry(o.metadataKey(), next.meta.stored()))
	}
	return changes
}

func (m *Metadata) equal(n *Metadata) bool {
	return m.UID == n.UID && m.Blocked == n.Blocked && maps.Equal(m.Labels, n.Labels) &&
		slices.EqualFunc(m.Senders, n.Senders, Caller.equal)
}

// removalChanges deletes the entries that an object has left once its tasks are gone.
func (o *object) removalChanges() []keyvalue.Change {
	return []keyvalue.Change{entry(objectPrefix+o.name, nil), entry(o.metadataKey(), nil),
		entry(valuePrefix+o.name, nil), entry(eventPrefix+o.name, nil)}
}

// planMetadata completes an Apply.
func (c *Core) planMetadata(o *object, q *Request, next *Metadata) *offer.Refusal {
	if q.UID != "" && q.UID != o.meta.UID {
		return c.refusal(offer.ReasonConditionFailed, o.name, "does not have the UID %.40q: %s", q.UID, phrase.ObjectDeleted)
	}
	if err := validateLabels(q.Labels); err != nil {
		return c.refusal(offer.ReasonInvalidField, o.name, "%v", err)
	}
	if q.Labels != nil {
		next.Labels = q.Labels
	}
	if o.Generation == 0 && !q.DryRun {
		next.UID = strconv.FormatInt(c.nextSerial(), 36)
		next.Created = q.Time
	}
	return nil
}

func validateLabels(labels map[string]string) error {
	if len(labels) > maxLabels {
		return fmt.Errorf("labels: has %d entries (allowed: at most %d)", len(labels), maxLabels)
	}
	for _, key := range slices.Sorted(maps.Keys(labels)) {
		if !ValidKey(key) {
			return fmt.Errorf("labels: the key %.100q is not valid (allowed: %s)", key, AllowedKeys)
		}
		if !isLine(labels[key], maxLabelBytes) {
			return fmt.Errorf("labels.%s %.80q: is not valid (allowed: %d bytes of UTF-8 without control characters)", key, labels[key], maxLabelBytes)
		}
	}
	return nil
}

func isLine(text string, limit int) bool {
	return len(text) <= limit && utf8.ValidString(text) && !strings.ContainsFunc(text, unicode.IsControl)
}

func (c *Core) loadAttachment(o *object, e keyvalue.Entry, into any) {
	if err := json.Unmarshal(e.Value, into); err != nil {
		c.freeze(o, fmt.Sprintf("its entry %q is damaged: %v", e.Key, err))
	}
}

// loadInputs reads values or events, after all objects. It deletes those that an early release has left
// behind.
func (c *Core) loadInputs(e keyvalue.Entry) {
	prefix, name, _ := strings.Cut(e.Key, "/")
	o := c.objectNamed(name)
	switch {
	case !o.hasMeta:
		c.save(o, e.Key, nil)
	case prefix+"/" == valuePrefix:
		c.loadAttachment(o, e, &o.values)
	default:
		c.loadAttachment(o, e, &o.inbox)
	}
	c.charge(o, o.Owner.Name, o.usage())
}

// hasOrphanedInputs reports whether the store has yet to take such a deletion.
func (o *object) hasOrphanedInputs() bool {
	_, values := o.unsaved.Get(valuePrefix + o.name)
	_, events := o.unsaved.Get(eventPrefix + o.name)
	return values || events
}
