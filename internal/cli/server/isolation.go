package server

import (
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/meros-project/meros/internal/cli/cmdutil"
	"github.com/meros-project/meros/internal/host/mountns"
	"github.com/meros-project/meros/isolation/cgroup"
	"github.com/meros-project/meros/isolation/disk"
	"github.com/meros-project/meros/isolation/namespace"
	"github.com/meros-project/meros/isolation/ports"
	"github.com/meros-project/meros/slave"
)

// isolationFlags configure the isolators of tasks.
type isolationFlags struct {
	names       []string
	cgroupRoot  string // empty means the default
	totalMemory int64  // MB
	processes   int    // zero means no bound

	diskEnforce, portsEnforce bool
	hostPaths                 []string
	shown, hidden             []string
	noUserNamespaces          bool
	idBase                    int
	sharedTmp, hostCgroups    bool
	bridge                    string // empty means that there are no such networks
	disk                      int64  // in MB, of a task that asks for none; zero means no bound

	devices deviceFlags
}

func (f *isolationFlags) add(cmd *cobra.Command) {
	f.devices.add(cmd)
	flags := cmd.Flags()
	flags.StringSliceVar(&f.names, "isolation", nil, "comma-separated `NAMES` of isolators; by default all that work on this machine:\n"+
		"  process    user, capabilities, descriptors; always needed\n"+
		"  gpu        distinct devices from CDI specs\n"+
		"  cgroup     cpu, memory, process count, devices; Linux as root, or with a delegated cgroup\n"+
		"  namespace  own processes, mounts, shared memory, optional network, volumes; Linux as root, or with user namespaces\n"+
		"  bridge     private networks with port mappings; needs namespace and --bridge\n"+
		"  image      root file systems from OCI images; needs namespace\n"+
		"  disk       size of sandboxes and volumes\n"+
		"  ports      ports that tasks listen on; Linux")
	flags.StringArrayVar(&f.hostPaths, "host-volumes", nil, "host `directory` that tasks may mount, with its subdirectories; repeatable; none by default; needs the\nnamespace isolator")
	flags.StringArrayVar(&f.shown, "show-path", nil, "let tasks without an image see this `PATH[,ro]` although it is hidden, as the home directory is without root;\n"+
		"/ shows all but the slave's own files; repeatable; by default the current directory, without root")
	flags.StringArrayVar(&f.hidden, "hide-path", nil, "keep tasks without an image from opening this `PATH`; repeatable; by default the user's private files, without root")
	flags.BoolVar(&f.sharedTmp, "shared-tmp", false, "give tasks without an image the host's /tmp and /var/tmp; by default each task has its own in its sandbox,\n"+
		"except the one that contains the work directory")
	flags.BoolVar(&f.hostCgroups, "host-cgroups", false, "show tasks on the host's network the host's whole /sys/fs/cgroup; by default each task sees its own\ncgroup there")
	flags.BoolVar(&f.noUserNamespaces, "no-user-namespaces", false, "run an image as the task's user, whichever it names itself, and without capabilities; without root,\nrun tasks as plain processes")
	flags.IntVar(&f.idBase, "user-namespace-base", namespace.DefaultIDBase, "first of the 1048576 host `ID`s that stand for users in containers")
	flags.StringVar(&f.bridge, "bridge", "", "unused IPv4 `SUBNET` for containers on the bridge network, as in 172.30.0.0/16; none by default; needs the\nbridge and namespace isolators, and nftables")
	flags.BoolVar(&f.diskEnforce, "disk-enforce", true, "kill tasks whose sandbox or volume exceeds its disk; false only logs it; needs the disk isolator")
	flags.Int64Var(&f.disk, "task-disk", 1024, "`MB` of disk for a task that asks for none, 0 for no limit; needs the disk isolator")
	flags.BoolVar(&f.portsEnforce, "ports-enforce", false, "kill tasks that listen on a port that is not theirs; false only logs it; needs the ports isolator")
}

func (f *isolationFlags) config(cfg *slave.Config) error {
	for i, name := range f.names {
		switch {
		case !slices.Contains(slave.Isolators(), name):
			return cmdutil.BadFlag("isolation", strings.Join(f.names, ","), "must be of "+strings.Join(slave.Isolators(), ", ")+", with commas")
		case slices.Contains(f.names[:i], name):
			return cmdutil.BadFlag("isolation", strings.Join(f.names, ","), "must not list a name twice")
		}
	}
	if len(f.names) > 0 && !slices.Contains(f.names, "process") {
		return cmdutil.BadFlag("isolation", strings.Join(f.names, ","), "must include process, which starts the task")
	}
	for _, need := range []struct {
		flag, value, isolator string
	}{{"bridge", f.bridge, "bridge"}, {"host-volumes", strings.Join(f.hostPaths, ","), "namespace"},
		{"hide-path", strings.Join(f.hidden, ","), "namespace"}} {
		if len(f.names) > 0 && need.value != "" && !slices.Contains(f.names, need.isolator) {
			return cmdutil.BadFlag("isolation", strings.Join(f.names, ","), "must include "+need.isolator+", for --"+need.flag)
		}
	}
	cfg.Isolators = f.names
	if f.totalMemory < -1 || f.totalMemory > 1<<30 {
		return cmdutil.BadFlag("total-task-mem", strconv.FormatInt(f.totalMemory, 10), "must be from 1 to 1073741824, 0 for the default, or -1 for no limit")
	}
	cfg.Cgroup = cgroup.Config{Root: f.cgroupRoot, Processes: f.processes, TotalMemory: f.totalMemory << 20}
	for _, folder := range f.hostPaths {
		abs, err := filepath.Abs(folder)
		if err != nil {
			return err
		}
		if st, err := os.Stat(abs); err != nil || !st.IsDir() {
			return cmdutil.BadFlag("host-volumes", folder, "must be a directory that exists")
		}
		cfg.Namespace.HostPaths = append(cfg.Namespace.HostPaths, abs)
	}
	if err := f.configurePaths(&cfg.Namespace); err != nil {
		return err
	}
	cfg.Namespace.SharedTmp = f.sharedTmp
	cfg.Namespace.HostCgroups = f.hostCgroups
	cfg.Namespace.NoUserNamespaces, cfg.Namespace.IDBase = f.noUserNamespaces, f.idBase
	if err := (namespace.Config{IDBase: f.idBase}).Validate(); err != nil {
		return cmdutil.BadFlag("user-namespace-base", strconv.Itoa(f.idBase), err.Error())
	}

	if f.bridge != "" {
		var err error
		if cfg.Bridge.Subnet, err = netip.ParsePrefix(f.bridge); err != nil || cfg.Bridge.Validate() != nil {
			return cmdutil.BadFlag("bridge", f.bridge, "must be an IPv4 network of /16 to /29, as 172.30.0.0/16")
		}
	}
	cfg.Ports = ports.Config{Enforce: f.portsEnforce}
	cfg.Disk = disk.Config{ReportOnly: !f.diskEnforce, Unasked: f.disk << 20}
	switch {
	case f.disk < 0 || f.disk > 1<<30:
		return cmdutil.BadFlag("task-disk", strconv.FormatInt(f.disk, 10), "must be 0 or more, and at most 1073741824")
	case f.disk == 0:
		cfg.Disk.Unasked = -1
	}
	switch {
	case f.processes < 0:
		return cmdutil.BadFlag("task-processes", strconv.Itoa(f.processes), "must be zero or more")
	case f.processes == 0:
		cfg.Cgroup.Processes = -1
	}
	if err := (cgroup.Config{Slave: "any", Root: f.cgroupRoot}).Validate(); err != nil {
		return cmdutil.BadFlag("cgroup-root", f.cgroupRoot, "must be a path relative to the cgroup mount point, as in meros or system.slice/meros")
	}
	return f.devices.configure(&cfg.Process)
}

// configurePaths applies --show-path and --hide-path. A path must exist, so that a typing error
// does not leave a file exposed.
func (f *isolationFlags) configurePaths(cfg *namespace.Config) error {
	add := func(list *[]string, flag, path string) error {
		abs, err := filepath.Abs(path)
		if err == nil {
			_, err = os.Stat(abs)
		}
		switch {
		case err != nil || path == "":
			return cmdutil.BadFlag(flag, path, "must be a file or directory that exists")
		case abs == "/" && list != &cfg.Shown:
			return cmdutil.BadFlag(flag, path, "must be below the root directory")
		}
		*list = append(*list, abs)
		return nil
	}
	for _, value := range f.shown {
		list := &cfg.Shown
		path, readOnly := strings.CutSuffix(value, ",ro")
		if readOnly {
			list = &cfg.ShownReadOnly
		}
		if err := add(list, "show-path", path); err != nil {
			return err
		}
	}
	for _, path := range f.hidden {
		if err := add(&cfg.Hidden, "hide-path", path); err != nil {
			return err
		}
		if f.noUserNamespaces && os.Geteuid() != 0 || mountns.Detect() != nil {
			return cmdutil.BadFlag("hide-path", path, "needs the namespace isolator, which takes root or user namespaces")
		}
	}
	return nil
}

// hideFromTasks hides the files that flags name from tasks that have the slave's own user. An empty
// path is a flag that is not set.
func hideFromTasks(cfg *slave.Config, paths ...string) {
	for _, path := range paths {
		if abs, err := filepath.Abs(path); path != "" && err == nil && os.Geteuid() != 0 {
			if st, err := os.Stat(abs); err != nil || st.IsDir() || st.Mode().IsRegular() { // not /dev/stdout
				cfg.Namespace.Hidden = append(cfg.Namespace.Hidden, abs)
			}
		}
	}
}
