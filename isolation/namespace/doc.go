// Package namespace is the isolator that gives each container its own Linux namespaces and mounts.
// It needs root or unprivileged user namespaces. It keeps nothing on the host: everything goes with
// the container's last process.
//
// # Namespaces
//
// A container sees only its own processes. The first is an init that reaps orphans;
// when it ends, the kernel kills the rest. /proc hides the files that reveal the kernel's
// state, and the host's settings in /proc and /sys are read-only. Shared memory, semaphores and
// message queues are the container's own. So is the host name, which is the host's unless the task
// sets one. A task that asks for its own network gets a loopback, and may bind any port there.
// On any network, /sys/fs/cgroup is the container's own cgroup; see Config.HostCgroups.
//
// A container with an image is offered a user namespace ([isolation.IDMap]) in which root is the
// task's unprivileged user. The other namespaces stay under the control of the host's root.
//
// # Files
//
// Without its own root directory, a container sees the host's files but no other task's sandbox or
// volumes; tasks often share one user and could otherwise write to each other's. Its /tmp and
// /var/tmp are .meros-tmp and .meros-var-tmp in its sandbox and count as its disk, unless
// Config.SharedTmp is set.
//
// With its own root directory (isolation.Plan.Rootfs) it sees none of the host's files. /dev has the
// usual nodes, and the sandbox is at isolation.SandboxPath, as MESOS_SANDBOX says. /etc/resolv.conf
// and /etc/hosts are the host's; /etc/hostname and /etc/hosts name the task's own host name, if any.
//
// Volumes are host paths below Config.HostPaths, paths in the sandbox, persistent volumes, and
// secrets. A secret is a file in memory, with mode 0400 unless its volume sets another. The slave
// does not write its content to disk.
//
// Without root, tasks have the slave's user, and only mounts keep them from its files: see
// Config.Hidden. The mounts are then made in a user namespace that the supervisor runs in.
//
// Symbolic links in an image or a sandbox cannot redirect a mount to the host. Paths are resolved
// with openat2, inside the root directory or below the sandbox without following links, and mounts
// are made on open descriptors.
//
// With the cgroup isolator, a task normally sees only its own cgroup. A task on the host's network
// sees the whole hierarchy if a --hide-path lies in /sys/fs/cgroup, or if the slave runs without
// root on cgroup v1.
package namespace
