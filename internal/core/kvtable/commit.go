package kvtable

import (
	"fmt"

	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/keyvalue"
)

// What a store takes at most. These are part of the meaning of the masters' log: changing one needs a new feature level.
const (
	MaxKey     = 512     // bytes of a key
	MaxChanges = 4096    // changes of a commit
	MaxCommit  = 4 << 20 // bytes of a commit: of the keys and values of its changes
	Overhead   = 64      // bytes that an entry counts beside its key and value when it is asked how full a store is
)

// UnusedKey is a key that no entry has. Reading it shows only whether the store answers.
const UnusedKey = "\x00"

// At is met while the key has an entry of that revision. At(0) is Absent, since a key that is not there has revision 0.
func At(revision uint64) keyvalue.Condition {
	if revision == 0 {
		return keyvalue.Absent
	}
	return keyvalue.Condition(revision)
}

// An Outcome is what came of a commit: its revision, or why nothing of it was made.
type Outcome struct {
	Revision uint64 // at least 1; 0: nothing was made
	// Reason is offer.ReasonConditionFailed, with the key and the revision that it has; ReasonLimitReached where the store would become too
	// full; or what Check and the store's surroundings refuse for.
	Reason offer.Reason
	Key    string
	Has    uint64
}

// Check refuses a commit that no store takes, by ReasonInvalidField or, if it is too large, ReasonTooLarge.
func Check(changes []keyvalue.Change) *offer.Refusal {
	if len(changes) == 0 {
		return offer.Refuse(offer.ReasonInvalidField, "store: commit: changes is empty, must have at least one")
	}
	if len(changes) > MaxChanges {
		return offer.Refuse(offer.ReasonTooLarge, fmt.Sprintf("store: commit: %d changes are more than the allowed %d", len(changes), MaxChanges))
	}
	bytes := 0
	seen := make(map[string]struct{}, len(changes))
	for i := range changes {
		c := &changes[i]
		if len(c.Key) == 0 || len(c.Key) > MaxKey {
			return offer.Refuse(offer.ReasonInvalidField, fmt.Sprintf("store: commit: changes[%d].Key has %d bytes, must have 1 to %d", i, len(c.Key), MaxKey))
		}
		if _, twice := seen[c.Key]; twice {
			return offer.Refuse(offer.ReasonInvalidField, fmt.Sprintf("store: commit: changes[%d].Key %.80q must not repeat", i, c.Key))
		}
		seen[c.Key] = struct{}{}
		if bytes += len(c.Key) + len(c.Value); bytes > MaxCommit {
			return offer.Refuse(offer.ReasonTooLarge, fmt.Sprintf("store: commit: more than the allowed %d bytes", MaxCommit))
		}
	}
	return nil
}
