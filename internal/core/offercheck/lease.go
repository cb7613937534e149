package offercheck

import (
	"fmt"
	"time"

	"github.com/meros-project/meros/offer"
)

// LeaseMargin is how long a master waits after a lease before it reports the expiry: a tenth of it,
// for clock drift, and one second.
func LeaseMargin(lease time.Duration) time.Duration { return lease/10 + time.Second }

// ValidateLease checks Task.Lease: zero, or from MinLease to MaxLease.
func ValidateLease(lease time.Duration) error {
	if lease != 0 && (lease < offer.MinLease || lease > offer.MaxLease) {
		return fmt.Errorf("lease %v: must be zero or from %v to %v", lease, offer.MinLease, offer.MaxLease)
	}
	return nil
}
