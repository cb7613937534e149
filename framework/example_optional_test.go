package framework_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/frameworktest"
	"github.com/meros-project/meros/offer"
)

// An offerKeeper holds offers until work arrives, so it must hear when they become void.
type offerKeeper struct {
	framework.Funcs
	held map[offer.OfferID]offer.Offer
}

// A session looks for optional methods at run time. These lines catch a misspelled one.
var (
	_ framework.Rescinder    = offerKeeper{}
	_ framework.Disconnecter = offerKeeper{}
)

func (k offerKeeper) Offers(_ context.Context, _ *framework.Session, offers []offer.Offer) error {
	for _, o := range offers {
		k.held[o.ID] = o
	}
	return nil
}

func (k offerKeeper) Rescinded(_ context.Context, _ *framework.Session, ids []offer.OfferID) {
	for _, id := range ids {
		delete(k.held, id)
	}
	fmt.Println("an offer was rescinded; left:", len(k.held))
}

func (k offerKeeper) Disconnected(context.Context, *framework.Session) {
	clear(k.held)
	fmt.Println("the master is gone, and all offers with it")
}

// A scheduler that holds offers drops that of a drained slave, and all of them at a failover.
func ExampleRescinder() {
	keeper := offerKeeper{held: map[offer.OfferID]offer.Offer{}}
	c := frameworktest.New(exampleTB{}, frameworktest.Config{Slaves: 3})
	c.Start(framework.Config{Name: "keeper"}, keeper)
	c.Until(time.Minute, func() bool { return len(keeper.held) == 3 })

	c.DrainSlave(0, time.Hour)
	c.Until(time.Minute, func() bool { return len(keeper.held) == 2 })
	c.KillLeader(time.Hour)
	c.Until(time.Minute, func() bool { return len(keeper.held) == 0 })
	// Output:
	// an offer was rescinded; left: 2
	// the master is gone, and all offers with it
}

// exampleTB stands in for a *testing.T, which examples do not have.
type exampleTB struct{ testing.TB }

func (exampleTB) Helper()                      {}
func (exampleTB) Name() string                 { return "Example" }
func (exampleTB) Context() context.Context     { return context.Background() }
func (exampleTB) Log(args ...any)              { fmt.Println(args...) }
func (exampleTB) Fatalf(f string, args ...any) { panic(fmt.Sprintf(f, args...)) }
