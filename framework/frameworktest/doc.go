// Package frameworktest tests a scheduler against a simulated cluster.
//
// Masters, slaves and the session make their real decisions. Time is virtual, machines and the
// network are models, and faults are drawn from a seed. Days pass in a second, and a seed always
// gives the same run.
//
//	func TestMine(t *testing.T) {
//		frameworktest.Run(t, frameworktest.Config{Seeds: 20, Slaves: 5},
//			func() framework.Scheduler { return newMine() },
//			frameworktest.Finished(100), frameworktest.NoDuplicate(), frameworktest.NothingLeft())
//	}
//
// For each of the twenty seeds, [Run] starts a cluster, injects faults for five minutes, heals
// everything, and waits for the expectations to hold. A failure prints the seed, the broken
// expectation, the last events, the injected faults, and the command that repeats the run:
//
//	go test -run '^TestMine$' example.com/mine -meros.seed=7
//
// No kind of [Faults] restarts the scheduler or adds a slave. Set Config.SchedulerRestarts to catch
// a scheduler that forgets its work, and Config.JoiningSlaves.
//
// # Scripts and larger setups
//
// A test with its own steps creates a [Cluster] with [New]. It can start several frameworks, let
// time pass, kill the leader, restart a scheduler, and check the result with [Framework.Expect].
// [EachSeed] repeats such a test over many seeds.
//
// Config.SlaveGroups gives the slaves different sizes and attributes. Config.Roles and
// [Cluster.SetRole] set quotas, weights and preemption. Config.NewAllocator runs the masters with
// your own allocator. [Framework.Processes] reports where and when each task really ran.
// Config.NewExecutor runs your own executor on the simulated slaves, and delivers messages both ways.
//
// # Rules for the scheduler
//
// Handlers run one at a time on the test's goroutine, and virtual time does not advance while they
// run. A scheduler that does all its work in handlers needs no locks and runs here unchanged. Read
// the time with Session.Now and schedule later work with Session.After; in production both use the
// machine's clock. Put files, databases and other services behind an interface that the test
// replaces. docs/schedulers.md lists the violations that fail a test.
//
// To detect sleeps and chance, [Run] plays its first seed twice and compares the scheduler's calls.
// The second run is in a testing/synctest bubble whose clock follows the virtual time, which exposes
// calls that depend on time.Now, time.After, a context's deadline, map order or a random number.
// These violations go undetected:
//
//   - a goroutine that calls nothing and ends before its handler returns;
//   - randomness that changes no call;
//   - sleeps and chance under [New], which runs only once;
//   - use of the real clock, if the test is not a *testing.T or is already in a bubble.
package frameworktest
