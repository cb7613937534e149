package mastercore

import (
	"encoding/json"
	"strings"
	"time"

	"github.com/meros-project/meros/internal/base/ordered"
	"github.com/meros-project/meros/internal/core/registry"
)

const (
	// UsageKind is the kind of the registry items that hold a DayUsage as JSON, under the key DAY/ROLE.
	UsageKind = "usage"
	// UsageDays is how many days with any use are kept. They are counted and not dated, so a wrong
	// clock wipes nothing out.
	UsageDays = 400
	// Beyond these limits the oldest records go sooner. The registry would refuse twice the bytes.
	maxUsageRecords, maxUsageBytes = 100_000, registry.MaxItemKindBytes / 2
	// maxUsageWrite ends a write, in bytes. It is half of a log entry, which leaves room for the
	// record that crosses it.
	maxUsageWrite = 64 << 10
	// writeRetry is the pause after the registry has refused a write that can wait, as it does until
	// all masters are upgraded.
	writeRetry = 10 * time.Minute
)

// DayUsage is what the tasks that are directly in a role have held on one day.
type DayUsage struct {
	Role    string  `json:"role"`
	Day     string  `json:"day"`     // in UTC, as 2006-01-02
	Seconds Metered `json:"seconds"` // amounts times seconds
	// Mean is the role's decayed mean use at the time At. It is zero without a half-life.
	Mean Metered   `json:"mean,omitzero"`
	At   time.Time `json:"at"`
}

func usageKey(day, role string) string { return day + "/" + roleKey(role) }

func dayOfKey(key string) string {
	day, _, _ := strings.Cut(key, "/")
	return day
}

// usageStore is the leader's copy of the usage items. It is ahead of the registry by the dirty keys
// and the write in flight. Writes carry whole sums, so repeating one is harmless.
type usageStore struct {
	records ordered.Map[string, usageRecord]
	bytes   int                       // of the keys and stored values of records
	dirty   ordered.Map[string, bool] // keys to write, or to delete if records lacks them
	writing bool                      // a write is in flight
	more    bool                      // the next write does not wait for the timer
	retryAt moment                    // after a refusal, no write is made before this
}

func newUsageStore() usageStore {
	return usageStore{records: ordered.NewMap[string, usageRecord](), dirty: ordered.NewMap[string, bool]()}
}

// A usageRecord is decoded on demand, so that a long history does not delay a new leader.
type usageRecord struct {
	stored []byte    // as it was loaded or last written; nil before the first write
	latest *DayUsage // nil until this leader adds to it; never modified, because Views share it
}

// read reports false for a record that is missing or cannot be decoded.
func (r usageRecord) read() (use DayUsage, ok bool) {
	if r.latest != nil {
		return *r.latest, true
	}
	if json.Unmarshal(r.stored, &use) != nil {
		return DayUsage{}, false
	}
	return use, true
}

// add adds use.Seconds to the record of its day and role, and replaces the other fields.
func (s *usageStore) add(use DayUsage) {
	key := usageKey(use.Day, use.Role)
	r, exists := s.records.Get(key)
	if exists {
		before, _ := r.read()
		use.Seconds = use.Seconds.plus(1, before.Seconds, 1)
	} else {
		s.bytes += len(key)
	}
	s.records.Set(key, usageRecord{r.stored, &use})
	s.dirty.Set(key, true)
}

// oldestDay returns the first of the newest UsageDays days, or "" if there are fewer.
func (s *usageStore) oldestDay() string {
	day := "~" // after all days
	for range UsageDays {
		before := ""
		s.records.Descend(day, func(key string, _ usageRecord) bool {
			before = dayOfKey(key)
			return false
		})
		if day = before; day == "" {
			break
		}
	}
	return day
}

// prune removes the oldest records beyond the limits, as many as one write can delete.
func (s *usageStore) prune() {
	oldest := s.oldestDay()
	for range registry.MaxItemChanges {
		key, r, ok := s.records.Min()
		if !ok || key >= oldest && s.records.Len() <= maxUsageRecords && s.bytes <= maxUsageBytes {
			return
		}
		s.records.Delete(key)
		s.bytes -= len(key) + len(r.stored)
		s.dirty.Set(key, true)
	}
}

// takeChanges returns the dirty records that fit one write, oldest first, and marks them clean.
func (s *usageStore) takeChanges() (changes []registry.ItemChange) {
	for size := 0; s.dirty.Len() > 0 && len(changes) < registry.MaxItemChanges && size < maxUsageWrite; {
		key, _, _ := s.dirty.PopMin()
		var value []byte
		if r, ok := s.records.Get(key); ok {
			value, _ = json.Marshal(r.latest) // of finite numbers
			s.bytes += len(value) - len(r.stored)
			s.records.Set(key, usageRecord{value, r.latest})
		}
		changes = append(changes, registry.ItemChange{Kind: UsageKind, Key: key, Version: registry.AnyVersion, Value: value})
		size += len(key) + len(value)
	}
	return changes
}

// loadUsage takes over the records, and the means that have not decayed to nothing.
func (c *Core) loadUsage(items *registry.Items) {
	if c.cfg.UsageInterval <= 0 {
		return
	}
	u := &c.planner.usage
	recent := dayOf(c.now.Add(-16 * min(max(c.cfg.FairShareHalfLife, 0), UsageDays*24*time.Hour)))
	// A role's mean is that of its last write. After a wrong clock that is not its latest day.
	written := map[string]uint64{} // never ranged over
	for it := range items.OfKind(UsageKind) {
		r := usageRecord{stored: it.Value}
		u.store.records.Set(it.Key, r)
		u.store.bytes += len(it.Key) + len(it.Value)
		if it.Key < recent {
			continue
		}
		if use, ok := r.read(); ok && it.Version >= written[use.Role] {
			written[use.Role] = it.Version
			u.meter(use.Role).mean = use.Mean.plus(c.decay(c.now.Sub(use.At)), Metered{}, 0)
		}
	}
	if len(u.meters) > 0 {
		c.sharePastUse()
		c.watchUsage()
	}
}

// writeUsage commits records that have changed, and deletes old ones. One write is in flight at a
// time.
func (c *Core) writeUsage() {
	s := &c.planner.usage.store
	if s.writing || c.tick < s.retryAt {
		return
	}
	s.prune()
	changes := s.takeChanges()
	s.more = s.dirty.Len() > 0
	if len(changes) > 0 {
		s.writing = true
		c.propose(&usageWritten{changes}, &registry.ChangeItems{Changes: changes})
	}
}

// usageWritten is a write of usage records that waits for the registry.
type usageWritten struct{ changes []registry.ItemChange }

func (w *usageWritten) committed(c *Core, results []registry.Result) {
	s := &c.planner.usage.store
	s.writing = false
	if results[0].Err != nil {
		s.retryAt = c.in(writeRetry)
		for _, change := range w.changes {
			s.dirty.Set(change.Key, true)
		}
		c.watchUsage()
	} else if s.more {
		c.writeUsage()
	}
}
