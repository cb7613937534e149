// Package planner decides where and when the demands of frameworks run. The allocator says whose
// turn it is and what quotas allow; the planner keeps a schedule over time for each slave.
//
// It is pure and deterministic. The master owns slaves, tasks and offers, shows them through
// [Cluster], reports changes, and calls [Planner.Run], which does a bounded amount of work.
// Each file in testdata shows one rule; mastercore's TestPlannerScenarios plays them.
//
// # The schedule
//
// A slave's timeline is what is free now, plus what its tasks release when their time limits and
// kill graces end, minus the bookings of plans. A plan books slaves for one gang or one unit from
// a start for as long as the demand's limit. Work may start, and a plan may be made or moved, only
// where the timeline has room for all of its duration. Nothing can therefore break a promise. This is
// conservative backfilling (Mu'alem and Feitelson 2001), but only for the first few demands
// (Srinivasan et al. 2002). See timeline.go, drift.go and search.go.
//
// # Yielding
//
// An ordinary plan promises a later start than its earliest, and books its slaves for any start
// between the two. Much smaller work sees the plan at its promise, and so may push it back that far
// (yield.go).
//
// # A pass
//
// A pass runs after each change (pass.go):
//
//  1. Services get the room that was kept when their tasks ended (kept.go). Plans start if they fit
//     now, on their slaves or elsewhere. Broken ones are made anew.
//  2. Overdue demands, oldest first, are granted or planned.
//  3. Each role, in the allocator's order, has its turn. By priority and age, its demands are granted
//     or planned until a plan competes for their slaves. The others are backfilled, smallest first.
//     A role below its fair share then gets more plans, up to that share. Roles below their shares
//     take turns at the plan (turn.go). Behind it, the smallest work breaks a tie between roles (ties.go).
//
// A grant changes the fair order, so the pass then begins again. Plain offers are made of the rest.
// They count as free, so they cause a pass only while a demand waits for them (index.go).
// A launcher of release 4 is granted few function calls at a time (call_window.go).
//
// # Unknown ends
//
// If time limits do not free enough, a task without a limit is expected to run as long again as it
// has run, and a service for ever. A plan that rests on this is a hold, and promises no start. It
// is made only if it is expected to succeed within a fraction of the time that the demand has
// waited, is given up after that long, and is followed by a rest of the same length for the demand
// and for its slaves.
//
// # Plans last
//
// A plan that has stood for some seconds outlives a short absence of a slave or of its framework.
// It waits 10 minutes for a slave that is unreachable or drained, unless others can keep its start.
// The master replicates these plans and restores them in the next leader (saved.go).
//
// # Preemption
//
// A demand that may preempt searches for the cheapest victims that make it fit (victims.go). It gets
// a plan for what they free, which displaces other plans on those slaves (preempt.go).
//
// # Pools
//
// A pool gets a copy of the queue (forecast.go), and tries it on slaves that do not exist yet (trial.go).
package planner
