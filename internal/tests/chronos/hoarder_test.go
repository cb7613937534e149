package chronos

import (
	"context"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/offer"
)

// hasHoarder reports whether a seed's cron shares the cluster with a hoarder.
func hasHoarder(seed uint64) bool { return seed%4 == 0 }

// A hoarder is a framework that answers no offer. It is no excuse for a missed run.
type hoarder struct{}

func (hoarder) Subscribed(context.Context, *framework.Session) error            { return nil }
func (hoarder) Offers(context.Context, *framework.Session, []offer.Offer) error { return nil }
func (hoarder) Status(context.Context, *framework.Session, offer.Status) error  { return nil }
