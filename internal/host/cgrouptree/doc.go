// Package cgrouptree manages the cgroups of a slave's containers. It implements the isolator of
// package isolation/cgroup, whose comment describes the tree and its limits. It also lends idle
// resources ([Lender], memory_guard.go), and finds out what the host's cgroups allow.
//
// It uses plain files instead of a library such as opencontainers/cgroups: it needs only a few dozen
// reads and writes, tests can replace the kernel's tree, and the binary stays free of a D-Bus client
// and a second logger.
package cgrouptree
