package leader

import "github.com/meros-project/meros/offer"

// Yield hands the lead to the standby that has waited longest. The session ends as after a
// takeover, so that store.Serve stands by again. Without a standby, this instance leads again.
func (t *Term) Yield(why string) {
	t.log.Info("yielding the lead to a standby", "why", why)
	t.Fail(offer.Refuse(offer.ReasonFrameworkConflict, "this instance has yielded the lead: "+why))
}
