package master_test

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/master"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// Bob runs a small task, and Alice has the rest of the slave for two minutes. Then both want more.
func TestFairShareHalfLife_PastUseDecidesWhoIsNext(t *testing.T) {
	for name, halfLife := range map[string]time.Duration{"alice": 0, "bob": time.Minute} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				s := newSecured(t, tenantsPolicy(), master.Config{FairShareHalfLife: halfLife})
				slave, on := s.slave()
				peers := map[string]*peer{}
				run := func(who, resources string) offer.FrameworkID {
					task := taskAs("t", "")
					task.Resources = resource.Must(resources)
					peers[who] = s.subscribed(who, who)
					useOffer(peers[who], on, offer.Launch(task))
					return next[*message.Launch](slave).Framework.ID
				}
				run("bob", "cpus:1;mem:96")
				peers["bob"].send(&message.Suppress{})
				time.Sleep(time.Second)
				for _, m := range heardSoFar(peers["bob"]) {
					if o, is := m.(*message.Offers); is {
						peers["bob"].send(&message.Decline{Offers: []offer.OfferID{o.Offers[0].ID}})
					}
				}
				alice := run("alice", "cpus:15;mem:4000")
				for range 65 {
					time.Sleep(2 * time.Second)
					slave.send(&message.Pong{})
				}
				peers["bob"].send(&message.Revive{})
				time.Sleep(time.Second)
				slave.send(&message.StatusUpdate{Framework: alice, Latest: offer.Finished,
					Status: &offer.Status{TaskID: "t", SlaveID: on, State: offer.Finished, UUID: offer.UUID{1}}})
				time.Sleep(time.Second)
				for who, p := range peers {
					offered := slices.ContainsFunc(heardSoFar(p), func(m message.Message) bool { return m.Kind() == message.KindOffers })
					require.Equal(t, who == name, offered, who)
				}
			})
		})
	}
}
