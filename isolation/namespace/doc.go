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
// # Root in a container
//
// Root in the container has the capabilities chown, dac_override, fowner, fsetid, kill,
// net_bind_service, setfcap, setgid, setpcap, setuid and sys_chroot. They apply only to the
// container's own users and files, so it cannot mount, create devices or configure a network. Other
// users have none. Exec commands and command health checks run as the same user in the same
// namespace.
//
//   - A persistent volume is given to the image's user when it is first mounted writable. Files
//     that this user wrote without a user namespace get the mapped IDs at the same time. A volume
//     whose mode another user has changed stays that user's.
//
// # The view of cgroups
//
// With the namespace and cgroup isolators, a task and its exec commands see the task's own cgroup
// at /sys/fs/cgroup, read-only. The JVM, MongoDB and Dask read their limits there. A limit that a
// pod's members share lies above it.
//
// A monitoring agent needs the whole hierarchy. --host-cgroups (Namespace.HostCgroups) shows it to
// all tasks on the host's network. These tasks also see it if a --hide-path lies in /sys/fs/cgroup,
// or if the slave runs without root on cgroup v1.
package namespace
