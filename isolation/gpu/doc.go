// Package gpu is the isolator that gives each task as many distinct GPUs as its resources name.
//
// A task gets its GPUs' device nodes, the driver's files and variables, and MEROS_GPUS, which lists
// the devices' names. A task without GPUs gets nothing. The assignment is written to disk before the
// task starts, so it survives a restart of the slave. A task with a share of a GPU gets a whole device in
// the same way, together with up to Config.SharesPerDevice - 1 others.
//
// The isolator comes after process and before cgroup in a chain. The cgroup isolator is what denies a
// task the other GPUs. Package cdi makes a [Config] from Container Device Interface specs; it is
// separate so that a slave without GPUs does not link its dependencies.
//
// # Without a spec
//
// A slave that starts without a spec keeps looking for one, and meanwhile only counts GPUs: it
// offers them, but assigns no devices. That is the problem slave-gpus-missing if its cgroups deny
// devices, or if the host has a card of NVIDIA or AMD. With such a card, tasks with GPUs wait for
// the spec during the slave's first 2 minutes. After that they fail if a cgroup or an image hides
// the host's devices. With --cdi-dir or --gpu-devices, the slave exits instead, for systemd to
// restart it. To only count GPUs, leave gpu out of --isolation.
//
// # What a task sees
//
//   - Where a cgroup or an image hides the other GPUs, CUDA_VISIBLE_DEVICES is 0,1,… in PCI order.
//     Elsewhere, and for several MIG partitions, it has the UUIDs if the spec lists them, and
//     otherwise the indexes in the devices' names. Programs that read the entries as numbers, such
//     as vLLM, fail on UUIDs. GPUs that are only counted set nothing. Where nothing hides them, the
//     variable is empty for a task without GPUs.
//   - A spec's hooks are not run. In place of ldconfig, the host's links to each mounted library,
//     such as libcuda.so.1, are mounted too. An image also gets those of NVIDIA's hook
//     create-symlinks, such as libcuda.so, and their directory in TRITON_LIBCUDA_PATH unless the
//     task sets that. If the image does not search that directory, set LD_LIBRARY_PATH.
package gpu
