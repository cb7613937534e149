package mastercore

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/allocator"
	"github.com/meros-project/meros/offer/resource"
)

func reservedFor(t *testing.T, role, amounts string) resource.Resources {
	r, err := resource.Must(amounts).Reserve(resource.Reservation{Type: resource.Dynamic, Role: role})
	require.NoError(t, err)
	return r
}

// acceptAll answers the only offer, which is of the framework on c11.
func (w *world) acceptAll(ops ...offer.Operation) string {
	w.line("c11 revive")
	w.line("wait 1s")
	var ids []offer.OfferID
	for o := range w.core.View().Offers() {
		ids = append(ids, o.ID)
	}
	w.out.Reset()
	w.step(Received{Conn: w.conn("c11"), Message: &message.Accept{Last: true, Offers: ids, Operations: ops}})
	return w.out.String()
}

func (w *world) play(lines ...string) {
	for _, line := range lines {
		w.line(line)
	}
}

func TestLentRoom_CannotBeReservedThroughAPlainOffer(t *testing.T) {
	w := newWorld(t, Config{})
	w.play("c1 register h1 cpus:4", "operate quota role=b guarantee=cpus:3", "operate preempt role=b mode=guarantee", "c11 subscribe f roles=a timeout=1h")
	one, two := reservedFor(t, "a", "cpus:1"), reservedFor(t, "a", "cpus:2")
	db := offer.Task{ID: "db", Resources: two, Command: &offer.Command{Value: "db"}}

	out := w.acceptAll(offer.Reserve(two), offer.Launch(db))
	require.Contains(t, out, "role a cannot reserve cpus:2, because the guarantees of other roles need it (allowed: 1 more)")
	require.Contains(t, out, "update db lost", "TASK_DROPPED, to a framework that is not partition-aware")
	require.Equal(t, resource.Units(1), w.core.View().Reservable()("a", "cpus"))
	require.Equal(t, allocator.Unlimited, w.core.View().Reservable()("b", "cpus"))

	require.NotContains(t, w.acceptAll(offer.Reserve(one)), "cannot")
	require.Contains(t, w.acceptAll(offer.Reserve(one)), "(allowed: 0 more)")
	require.Zero(t, w.core.View().Reservable()("a", "cpus"))

	w.line("operate quota role=b guarantee=cpus:4")
	require.NotContains(t, w.acceptAll(offer.Unreserve(one), offer.Reserve(one)), "cannot", "it replaces what it has")
}

// The reservation is older than the guarantee. The owner's own tasks are all that runs.
func TestLentRoom_AnOldReservationIsNamed(t *testing.T) {
	for name, size := range map[string]string{"BesideOwnTasks": "cpus:1", "TooLarge": "cpus:2"} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, Config{})
			w.play("c1 register h1 cpus:4", "c11 subscribe f roles=a timeout=1h")
			w.acceptAll(offer.Reserve(reservedFor(t, "a", "cpus:3")))
			w.play("c11 suppress", "c12 subscribe g roles=b timeout=1h suppressed=b", "c12 demand first cpus:1 endless=1", "idle 5s", "c12 use",
				"c12 demand web "+size+" endless=1 service=/web", "idle 40s")
			require.Regexp(t, "role a has reserved", w.line("queue"))
			require.NotContains(t, w.line("problems"), "tasks of role b")

			w.play("operate quota role=b guarantee=cpus:3", "operate preempt role=b mode=guarantee", "idle 70s")
			require.Contains(t, w.line("problems"), "guarantee-held: b waits for its guarantee: role a has reserved resources that it needs")

			w.acceptAll(offer.Unreserve(reservedFor(t, "a", "cpus:3")))
			w.play("c11 suppress", "wait 1s", "wait 1s", "c12 use")
			require.Empty(t, w.line("problems"))
		})
	}
}

// An allowed reservation can leave the free room in pieces. Killing the task on it would free nothing.
func TestLentRoom_AReservationIsNamedBeforeTheBudgetOfItsTask(t *testing.T) {
	w := newWorld(t, Config{})
	w.play("c1 register h1 cpus:3", "c11 subscribe f roles=a timeout=1h")
	two := reservedFor(t, "a", "cpus:2")
	db := offer.Task{ID: "db", Resources: two, Command: &offer.Command{Value: "db"}, Endless: true, Budget: offer.Budget{Name: "db", MinRunning: 1}}
	w.acceptAll(offer.Reserve(two), offer.Launch(db))
	w.play("c1 status f-1 db running u1", "c11 suppress", "c2 register h2 cpus:3",
		"operate quota role=b guarantee=cpus:4", "operate preempt role=b mode=guarantee",
		"c12 subscribe g roles=b timeout=1h suppressed=b", "c12 demand first cpus:2 endless=1", "idle 5s", "c12 use",
		"c12 demand second cpus:2", "idle 90s")
	require.Contains(t, w.line("problems"), "guarantee-held: b waits for its guarantee: role a has reserved resources that it needs")
}
