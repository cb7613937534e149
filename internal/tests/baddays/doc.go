// Package baddays checks that services stay up when several ordinary things go wrong at once. It
// plays small worlds in the simulator, with the real Marathon, the cores of masters and slaves, and
// the commands apply, apps scale and apps rollback. A seed always gives the same run.
//
// A seeded world combines two or three incidents: a release, a bad release with its forced fix or
// rollback, scaling, a crash, a drain, a lost or sick slave, a lost zone, a database's outage and a
// failover. Persistent volumes, leases and network partitions are left to other suites.
// In every fifth world, a release meets zones that are uneven, full, flapping or start one by one.
//
// The checker never asks Marathon. It knows what the world did, which processes ran, and the
// masters' lists of endpoints and problems. A process serves if it works and is an endpoint.
// The rules, by the names that a failure prints:
//
//   - minimum: Meros takes no working instance out of service if that leaves its app below the
//     minimum, except at a drain's deadline.
//   - returns: while an app is below its minimum, an instance that works again serves within 15 s.
//   - refills: during a bad release, an app that loses old instances is back at its minimum within
//     5 minutes, with the exceptions of docs/marathon.md.
//   - complete: 10 minutes after the last change, each app has exactly its instances, of the release
//     that was last asked for, unless a cause lasts. One sick slave among others is no such cause.
//   - named: if a cause lasts, a problem names the app, or the broken app that holds up its release.
//   - spread: in the end, no zone has two more instances of an app with GROUP_BY than another, unless
//     a fault explains it. A restart then repairs it.
//   - uneven: service-uneven names each such app within 12 minutes, and no other.
//
// The files:
//
//   - world_test.go: apps and their definitions.
//   - steps_test.go: what users do, and what goes wrong.
//   - generate_test.go: a seed's world. Add new incidents here.
//   - play_test.go, command_test.go: running a world, and the command in it.
//   - observe_test.go: which processes work and serve.
//   - rules_test.go, excuses_test.go: the rules, and their exceptions.
//   - zones_test.go: the worlds about zones, and the last two rules.
//   - baddays_test.go, fixed_test.go, plants_test.go: the campaign, known outages, and planted bugs.
//
// To play other seeds and see the rate of failures, or one world with its log:
//
//	go test ./internal/tests/baddays -run 'TestWorlds$' -v -baddays.seed 1000 -baddays.seeds 500
//	go test ./internal/tests/baddays -run 'TestWorlds$' -v -baddays.seed 1007 -baddays.seeds 1
//
// Fewer than 1 % of worlds may fail. About one in 400 fails in this way: if an upgrade begins before a
// lost slave is noticed, Marathon may stop an instance too many. The master holds that kill for
// 10 minutes, and an upgrade without a spare place stands still meanwhile.
// Also, an app with a plain GROUP_BY can end uneven after all its instances crash (seed 270103338).
//
// The checker also reports two waits in error: that of an app which a forced request has taken over,
// behind a broken one (seed 100076), and that of a plain GROUP_BY for a full zone (seed 100385).
package baddays
