// Package sched measures how well a cluster is shared. It plays workloads through the public
// launcher in the simulator, so the results depend on the code and the seed, not on the machine.
//
// Parallel jobs come from a trace in the Standard Workload Format ([ParseSWF]) or from
// [GenerateJobs], and [Compare] sets the result against EASY backfilling ([EASY]). GPU tasks come
// from the tables of a production trace ([ParseNodes], [ParsePods]) or from [GeneratePods], and
// [PlayPods] reports utilization, waits and lost work. [GenerateDay] makes a large, overloaded
// cluster, and [PlayDay] checks that it keeps the promises of docs/reference/sharing-rules.md.
// [WholeSlaveWait] shows whether small jobs leave room for large ones.
//
// Give each new bound of the planner a day below and past it, in busy_bounds_test.go. Large days need
// the tag integration. With -busy.seed 7 -busy.seeds 1, TestBusyDay_Seeds draws a day of up to 2,000
// slaves and 600 roles, which takes many minutes.
package sched
