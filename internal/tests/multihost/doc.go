// Package multihost runs a cluster on many hosts that are none: each node has a network namespace with an address of its own, all of them hang on one
// bridge, and the bridge can be told to part them. Three masters and five slaves are processes of the real binary, two frameworks are processes
// of the program that runs the lab. A seed gives a list of faults; after each of them the lab waits until there is one leader, every
// slave and every task is back, and compares what the frameworks were told with what the tasks themselves have noted: none may be lost, none
// may have been started twice.
//
// The two frameworks also are the instances of a cron (framework/chronos) that stand by for each other. A client adds jobs to it, changes, deletes and
// reads them; their runs note when they begin and end; and internal/testutil/cronjudge compares it all in the end. Beside them a plain timer starts programs: what these
// are late by is the machine's doing, not the cron's.
//
//	go run ./internal/tests/multihost/run -seed 1 -time 5m
//
// With -embedded it runs three embedded nodes with a durable launcher instead; see [RunEmbedded].
// With -partial it plays the partial failures of internal/testutil/partial.
// With -hard it builds a cluster that stays up for a tester; see internal/testutil/hardcluster.
//
// It needs Linux, root, iproute2 and nftables. Nothing of it touches the machine's own network: the bridge has a namespace too, and whoever
// wants to talk to a node does so from inside. What it makes (namespaces, processes, cgroups, mounts, one folder in /tmp) has the process id in
// its name, is removed at the end, and if that was prevented, by the next lab.
//
// To play another seed, or a single fault:
//
//	go run ./internal/tests/multihost/run -seed 7 -time 10m
//	go run ./internal/tests/multihost/run -embedded -only kill
//	go run ./internal/tests/multihost/run -partial -only link
package multihost
