package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"runtime"
	"strconv"
	"time"

	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/allocator"
	"github.com/meros-project/meros/offer/resource"
)

// churnBenchmark compares two master cores with one live slave each. One of them has seen many others
// come and go. Launcher and slave would add the same to both, so this is the least favourable ratio.
func churnBenchmark() benchmark {
	return benchmark{name: "sched/churn", what: "the master's cost of a queued call after many slaves have left, against a new cluster's",
		goals: []goal{{key: "cost_ratio", most: true, limit: 1.2}},
		flags: func(fs *flag.FlagSet) func(context.Context, *report) error {
			departed := fs.Int("departed", 1_000_000, "slaves that register, and then leave or are marked gone")
			calls := fs.Int("calls", 500, "calls in each of the rounds, in which the clusters take turns")
			return func(ctx context.Context, r *report) error {
				if err := errors.Join(within("departed", *departed, 1, 10_000_000), within("calls", *calls, 1, 100_000)); err != nil {
					return err
				}
				return runChurn(ctx, r, *departed, *calls)
			}
		}}
}

func runChurn(ctx context.Context, r *report, departed, calls int) error {
	const rounds = 21
	runtime.LockOSThread() // for threadCPU
	defer runtime.UnlockOSThread()
	fresh, aged := newChurnWorld(ctx, 0), newChurnWorld(ctx, departed)
	var freshCosts, agedCosts []time.Duration
	for range rounds {
		freshCosts = append(freshCosts, fresh.costOfCall(ctx, calls))
		agedCosts = append(agedCosts, aged.costOfCall(ctx, calls))
	}
	freshCost, agedCost := quantile(freshCosts, 0.5), quantile(agedCosts, 0.5)
	r.set("departed", float64(aged.state.View().Header().NextSlave)-float64(aged.state.View().SlaveCount()))
	r.set("new_call_us", 1000*milliseconds(freshCost))
	r.set("aged_call_us", 1000*milliseconds(agedCost))
	r.set("cost_ratio", agedCost.Seconds()/freshCost.Seconds())
	return errors.Join(ctx.Err(), fresh.err, aged.err, aged.core.Check())
}

// A churnWorld has a framework on connection 1, and slave s-N on connection N+1.
type churnWorld struct{ planWorld }

const churnFramework mastercore.ConnID = 1

func newChurnWorld(ctx context.Context, departed int) *churnWorld {
	w := &churnWorld{planWorld{state: registry.New(), now: time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC), demands: map[offer.DemandID]*planDemand{}}}
	w.state.Apply(registry.Entry{Commands: []registry.Command{{Key: registry.Key{1}, Op: &registry.Open{Cluster: "bench", Master: "m"}}}})
	w.core = mastercore.New(w.now, mastercore.Config{Allocator: allocator.New(allocator.Config{}), Registry: w.state.View(), PruneAge: time.Hour})
	roles := []string{"work"}
	w.send(churnFramework, &message.Subscribe{Nonce: offer.UUID{1}, Framework: offer.Framework{Name: "bench", Roles: roles}, Suppressed: roles})
	w.settle()
	size := resource.Must("cpus:4;mem:4096")
	for n := 1; n <= departed+1 && ctx.Err() == nil; n++ {
		conn := churnFramework + mastercore.ConnID(n)
		w.send(conn, &message.SlaveRegister{Nonce: offer.UUID{2, byte(n), byte(n >> 8), byte(n >> 16)}, Slave: offer.Slave{Hostname: "worker", Resources: size}})
		w.run(ctx, w.now.Add(time.Second), true)
		if n%1000 == 1 { // so that the planner follows the slaves
			w.costOfCall(ctx, 1)
		}
		if n <= departed {
			w.depart(n, conn)
		}
	}
	w.run(ctx, w.now.Add(2*time.Hour), true) // until the last one is pruned
	return w
}

func (w *churnWorld) depart(n int, conn mastercore.ConnID) {
	if n%2 == 0 {
		w.send(conn, &message.SlaveUnregister{})
	} else {
		id := offer.SlaveID("s-" + strconv.Itoa(n))
		w.inbox = append(w.inbox, mastercore.Called{Token: 1, Call: message.Operate{Verb: message.VerbMarkGone, Slave: id}})
	}
	w.settle()
	w.inbox = append(w.inbox, mastercore.Disconnected{Conn: conn})
}

// costOfCall runs calls of a second each, twice as many at a time as the slave holds.
func (w *churnWorld) costOfCall(ctx context.Context, calls int) time.Duration {
	const atOnce, limit = 8, 2 * time.Second
	each := resource.Must("cpus:1;mem:64")
	w.launched = 0
	start := stepClock()
	for left := calls; left > 0; left -= atOnce {
		for range min(left, atOnce) {
			w.serial++
			id := offer.DemandID(strconv.Itoa(w.serial))
			w.demands[id] = &planDemand{left: 1, each: each, duration: limit}
			w.send(churnFramework, &message.Demands{Declare: []offer.Demand{{ID: id, MaxDuration: limit, Units: []offer.Unit{{Resources: each, Count: 1, Function: "work"}}}}})
		}
		w.run(ctx, w.now.Add(2*limit), true)
	}
	if w.launched != calls && w.err == nil {
		w.err = fmt.Errorf("%d of %d calls were launched", w.launched, calls)
	}
	return (stepClock() - start) / time.Duration(calls)
}
