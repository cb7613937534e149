package restore

import (
	"context"
	"fmt"
	"time"

	"github.com/meros-project/meros/internal/base/retry"
	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/master/internal/items"
	"github.com/meros-project/meros/offer"
)

const (
	// The item that has an expectedMasters, from a restore until that many masters have joined.
	expectedKind, expectedKey = "expected-masters", "all"
	// shortageWarnsFor ends the warning for a cluster that stays smaller on purpose.
	shortageWarnsFor = 7 * 24 * time.Hour
	headcountPause   = time.Second
)

// An expectedMasters is a stored format.
type expectedMasters struct {
	Count    int       `json:"count"`
	Restored time.Time `json:"restored"`
}

// expectMasters records how many masters the backup had, or the fewer that the target lists.
func expectMasters(saved int, target Target, now time.Time) []registry.ItemChange {
	if target.Copy || saved <= 1 {
		return nil
	}
	expected := expectedMasters{Count: saved, Restored: now.UTC()}
	if len(target.Masters) > 0 {
		expected.Count = min(saved, len(target.Masters))
	}
	return []registry.ItemChange{items.Put(expectedKind, expectedKey, registry.AnyVersion, expected)}
}

// A Headcount reports a cluster that has fewer masters than before its restore. A restore makes one
// master the only member, so the others are not listed as unreachable.
type Headcount struct {
	Items   items.Table
	Masters func() int // the present members, with this one
}

// Lead returns once the masters are complete and the item is deleted, or when ctx ends.
func (h Headcount) Lead(ctx context.Context) {
	for retry.Sleep(ctx, headcountPause) {
		var expected expectedMasters
		it := items.Get(h.Items.Current(), expectedKind, expectedKey, &expected)
		if it == nil {
			return
		}
		if h.Masters() >= expected.Count {
			_ = h.Items.Change(ctx, items.Delete(it)) // the next round tries again
		}
	}
}

// Problems returns the shortage, if there is one.
func (h Headcount) Problems() []mastercore.Problem {
	var expected expectedMasters
	items.Get(h.Items.Current(), expectedKind, expectedKey, &expected)
	present := h.Masters()
	if present >= expected.Count {
		return nil
	}
	severity := offer.SeverityWarning
	if time.Since(expected.Restored) > shortageWarnsFor {
		severity = offer.SeverityInfo
	}
	return []mastercore.Problem{{Problem: offer.Problem{Code: "masters-missing", Severity: severity, Kind: "cluster", Since: expected.Restored,
		Message: fmt.Sprintf("has only %d of its %d masters since its restore", present, expected.Count),
		Advice:  "Let the other masters join with empty directories; see docs/backups.md."}}}
}
