// Package isolation defines how a slave contains its tasks. Import it to write an isolator, the
// counterpart of a Mesos isolator module, or to replace the containerizer.
//
// # From task to process
//
// A [Spec] describes a container: what runs in it and what it may use. An [Isolator] enforces one
// part of a Spec, such as the memory limit or the mounts, and a [Chain] runs several in order. They
// fill in a [Plan], which says exactly how to start the container's first process. A [Runner] starts
// containers and reports how they end. A slave has a Runner for real processes, and
// package isolationtest has a scripted one.
//
// # Writing an isolator
//
// Prepare creates what the container needs and adds to the Plan. Attach gets the first process
// before it runs any of the task's code. Cleanup removes everything and may be called again.
// Optional interfaces add more: [Provider] for slow downloads, [Recoverer] for slave restarts,
// [Updater], [Watcher], [Meter] and [Killer]. Check the contract with isolationtest.TestIsolator.
//
// A container that asks for a [Feature], such as an image, is refused unless an [Enforcer] in the
// chain provides it. A [Lacker] reports what it cannot enforce on this host.
//
// # Built-in isolators
//
//	process    user, environment, resource limits, capabilities and the seccomp filter
//	gpu        the GPUs that a task has asked for
//	cgroup     CPU, memory, process and device limits
//	namespace  Linux namespaces, volumes, secrets and the host name
//	bridge     a network behind the host's, with port mappings
//	image      root file systems from OCI images
//	disk       disk usage and quotas
//	ports      ports that a task listens on without having asked for them
//	fetch      downloads into the sandbox
//
// docs/hosts.md lists what each of them needs from the host.
package isolation
