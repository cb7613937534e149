// Command bench measures the cluster end to end, and its allocator alone, and says whether they are as fast and as small as they are meant
// to be.
//
//	go run ./internal/bench                     lists the benchmarks and their goals
//	go run ./internal/bench e2e/offer           runs one
//	go run ./internal/bench e2e/offer -rounds 50 -cpuprofile cpu.out
//	go run ./internal/bench alloc/decline -slaves 10000 -frameworks 1000 -rounds 2000
//
// Progress goes to standard error, figures to standard output. The last line of the output is
//
//	NAME key=value ... goal=... met=true
//
// or met=false and exit status 1. A wrong name or flag costs one line and exit status 2.
//
// The allocator's benchmarks (alloc/...) run the workloads of package workload, which check every result, and compare with the plain allocator
// of package refalloc in the same process, one after the other. They print the time of each phase in milliseconds.
//
// The benchmarks sched/trace, sched/gpu, sched/busy and pool/trace play workloads in the simulator; see package
// sched. Their figures do not depend on the machine. Nor do those of jobs/efficiency, which runs real
// nodes in virtual time; see package efficiency.
//
// In the others, masters, slaves and frameworks are the real ones, on loopback TCP, with Raft and journals on disk and fsync on. What is simulated is said
// in the comment of each benchmark: executors that end at once, and, where thousands of slaves are needed, light clients that speak the
// slaves' side of the protocol.
//
// Machines are noisy, so compare within one run and quote ratios. Figures that help a user go to
// docs/performance.md, and the others to README.md here; internal/bench/figures writes both.
//
// Counts are steady, so tests hold them to budgets, 5 % above what they reach:
//
//   - allocations and bytes of a launch: TestLaunch_Cost here, with the tag integration
//   - the same of a warm call: TestWarmCall_Cost and TestWarmCall_CostInBatches in
//     internal/tests/node
//   - system calls, page faults and changes of cgroups of a start: TestStartCost_* in
//     internal/host/supervisor and internal/host/cgrouptree
//   - log commits for which a slot idles between jobs: TestIdleCommits_StayWithinTheBudget in
//     package efficiency, with the tag integration
//   - dials for each slave after all masters restart: TestLink_RestartStaysWithinItsBudgetOfDials
//     in internal/proto/transport/uplink
//   - bytes that a burst of new objects writes: TestBurst_StaysWithinItsBudget in framework/controller
//   - growth of Marathon's requests with their lists: framework/marathon/internal/marathoncore/growth_test.go, to
//     which each new request is added
package main
