package inventory

import (
	"fmt"
	"time"

	"github.com/meros-project/meros/internal/base/phrase"
	"github.com/meros-project/meros/offer"
)

// HoldLease is how long a hold on volumes lasts unless its client renews it.
const HoldLease = 30 * time.Second

// Held refuses a request for volumes that another client holds. No other refusal of a hold has its reason.
func Held(task string) *offer.Refusal {
	return offer.Refuse(offer.ReasonConditionFailed,
		fmt.Sprintf("%s holds the volumes of %s; if it was killed, its hold ends within %v", phrase.VolumesHeld, task, HoldLease))
}
