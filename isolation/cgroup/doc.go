// Package cgroup is the isolator that holds containers to their resources with the control groups of Linux: cpu time, memory, swap,
// the number of processes, and devices. It also counts what a container uses, and ends everything in it for sure.
//
// Version 1, version 2 and both beside each other are found by looking at what is mounted; each controller is used where it is. Every
// container has one cgroup in each hierarchy that is used, ROOT/SLAVE.CONTAINER, whose name follows from the container's id alone:
//
//	                  version 1                              version 2
//	requested cpus    cpu.shares, 1024 a cpu                 cpu.weight, 100 a cpu
//	limit of cpus     cpu.cfs_quota_us in 100 ms             cpu.max in 100 ms
//	requested mem     memory.soft_limit_in_bytes             memory.low
//	limit of mem      memory.limit_in_bytes                  memory.max
//	swap              memory.memsw.limit_in_bytes            memory.swap.max
//	processes         pids.max                               pids.max
//	devices           devices.allow                          a BPF program of some 50 instructions
//	a sure kill       freezer.state                          cgroup.kill
//
// With version 2, a container can open what the slave's program and those of others in the cgroups above and below all allow. All containers of a slave
// have the same program, and keep it when the slave ends. Where the kernel has no BPF for cgroups, or the slave may not use it, the modes of their files
// alone say who opens devices.
//
// By default ROOT lies in a delegated subtree: that of meros-tasks.service, or else the process's own
// cgroup if systemd delegates it or it belongs to a user other than root. The processes in a delegated
// cgroup are moved to its child "meros-main". Without delegation ROOT is "meros", which needs root.
// The processes at the root of a container's cgroup namespace are moved to "meros-main" too.
//
// The members of a group are nested: ROOT/SLAVE.+GROUP/SLAVE.CONTAINER is held to limits of its own, and
// ROOT/SLAVE.+GROUP/shared/SLAVE.CONTAINER has none but is counted and killed alone, while "shared" is held to the sum. The group's own
// cgroup bounds nothing; it has the group's part when there is not enough for all.
//
// Containers with Spec.Borrowed are nested in one cgroup, ROOT/SLAVE.+~borrowers.
//
// Newer kernels take the soft limit of version 1 and forget it: there, memory that is short is taken from whoever uses it.
//
// Version 2 ends a whole container when its memory runs out, and counts the process that took too much twice.
//
// A limit that a task does not set is what it has requested. The bound on memory is never below 32 MiB, and is only raised while a
// container runs: lowering it would end what was within its rights a moment ago.
//
// # The parent cgroup
//
// The parent cgroup keeps tasks from starving the slave and an embedded master. Its memory limit,
// --total-task-mem, by default leaves what the slave does not offer, from 256 MiB to 1 GiB. At that
// limit the kernel kills one task. Processor time is kept by weight and not by a quota: all tasks
// together weigh as much as one cgroup beside their parent, whatever they request. With
// meros-tasks.service, the slave's system.slice can thus use as much as all tasks; in a delegated
// cgroup, the slave itself can. The slave shares that time with its supervisors. Slaves on one host
// share the parent, unless each has its own --cgroup-root.
//
// The parent has no memory.low, because systemd's mount option memory_recursiveprot would extend it
// to the page cache of ended containers. A container's own memory.low therefore counts only at the
// parent's limit, and not when the host as a whole is short of memory.
//
// The slave does not raise the limit of a --cgroup-root that exists, because its administrator may
// have set it. It logs the file to write to instead. Without running tasks, a restart makes that
// cgroup anew. The one exception is the margin that a slave with --lend adds while it has
// borrowers.
//
// When the parent changes, as in an upgrade, running tasks stay where they are. The slave still
// measures, limits and kills them, and removes the old parent with its last task.
// meros-tasks.service refuses a manual stop, which would end every task.
//
// With version 2, a slave without root can only cover the host's mount of /sys/fs/cgroup, which
// stays in a task's mountinfo.
package cgroup
