package chronos

import (
	"encoding/json"
	"slices"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/chronos/internal/chronoscore"
	"github.com/meros-project/meros/framework/internal/leader"
	"github.com/meros-project/meros/framework/internal/recovery"
	"github.com/meros-project/meros/framework/store"
)

// An epochRecord lets Chronos tell a restore from an outage, by the jump of the masters' leader epoch.
// The hold does not suffice: a snapshot has none, and Chronos may start after its end.
type epochRecord struct {
	Epoch      uint64 `json:"epoch"`
	RestoredAt int64  `json:"restoredAt,omitempty"` // as in chronoscore.Loaded
}

// currentEpochRecord brings the stored record up to date, and reports whether it must be written.
func currentEpochRecord(entries []store.Entry, jobs []chronoscore.Stored, epoch uint64, now int64) (_ epochRecord, changed bool) {
	var stored epochRecord
	found := len(entries) > 0 && json.Unmarshal(entries[0].Value, &stored) == nil
	inDoubt := !found && slices.ContainsFunc(jobs, func(s chronoscore.Stored) bool { return s.Job.Patient })

	current := epochRecord{Epoch: epoch, RestoredAt: min(stored.RestoredAt, now)} // the clock may have been ahead
	if inDoubt || recovery.RolledBack(stored.Epoch, epoch) {
		current.RestoredAt = now
	}

	outdated := recovery.EpochOutdated(stored.Epoch, epoch) || epoch < stored.Epoch
	return current, outdated || current.RestoredAt != stored.RestoredAt
}

// saveEpoch does not wait for its commit. Without it, the next leader assumes a restore.
func (c *Chronos) saveEpoch(s *framework.Session, record epochRecord) {
	value, _ := json.Marshal(record) // numbers always encode
	leader.Guard(s, c.cfg.Store).Commit([]store.Change{{Key: epochKey, Value: value}}, func(_ uint64, err error) {
		if err != nil {
			c.log.Warn("failed to store the leader epoch; the next failover may skip late runs", "err", err)
		}
	})
}
