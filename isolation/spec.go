package isolation

import (
	"context"
	"io/fs"
	"time"

	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// A Spec describes the container of a task or a custom executor. It must not be changed once it has
// been passed on.
type Spec struct {
	Container string            // unique on the slave, and never reused
	Framework offer.FrameworkID // that owns it
	Role      string            // to which its resources are allocated
	Task      offer.TaskID      // empty for a custom executor
	Executor  offer.ExecutorID  // empty for a task
	Name      string            // human-readable
	Principal string            // as which the task calls the masters; it then needs its slave's socket

	// Command is the program to run; nil for a function task.
	Command *offer.Command
	// Function names a Go function of the slave's program to run instead. It receives Data.
	Function string
	Data     []byte
	// Environment is added to the minimal default environment, before the command's own variables.
	// The last entry for a name wins.
	Environment []offer.Variable
	// User is the operating system user to run as: the command's, else the framework's. Empty means the isolator's default.
	User string

	// Sandbox is the absolute path of the container's working directory. It exists, and is
	// where the files stdout and stderr belong.
	Sandbox   string
	Resources resource.Resources
	Limits    []offer.Limit // upper bounds above Resources; empty means that Resources are the bound

	// Tied containers end with the slave process that started them.
	Tied bool

	// Image is the container's root file system. Nil means the host's.
	Image *offer.Image
	// Network is the container's network mode.
	Network offer.Network
	// Ports maps host ports to a container with NetworkBridge.
	Ports []offer.PortMapping
	// Access says who can connect to the container.
	Access offer.ServiceAccess `json:",omitzero"`
	// Volumes are mounted in addition to the root file system and the sandbox.
	Volumes []offer.Volume
	// Shared is the absolute path of the parent directory of the shared volumes. It is empty if
	// there are none.
	Shared string

	// Streams configures standard input and output. Nil means output files of the default size, and
	// no input.
	Streams *offer.Streams

	// Lease is the task's lease, if it has one. A container whose lease is not renewed in time is
	// ended with ReasonLeaseExpired, even while the slave is down. LeaseUntil is the first
	// deadline, by process.Clock. It is zero, and so expired, for a container that the slave's
	// previous run may have started.
	Lease      time.Duration
	LeaseUntil time.Duration

	// Group is the container's launch group, or nil.
	Group *Group

	// Hostname is the container's host name. Empty means the host's, or a generated one on the bridge.
	Hostname string

	// WorkingDir replaces the image's working directory; empty means the image's. It needs an Image.
	WorkingDir string
	// Rlimits replace the isolator's resource limits, but never exceed its hard limits.
	Rlimits []offer.Rlimit
	// ShmSize is the size of the container's /dev/shm in bytes; zero means the isolator's default.
	ShmSize uint64
	// Resolver changes /etc/hosts and /etc/resolv.conf; nil means the host's. It needs an Image.
	Resolver *offer.Resolver
	// StopSignal is the number of the signal that asks the task to end; zero means the image's, or SIGTERM.
	StopSignal int `json:",omitzero"`
	// DiskIO limits the container's disk traffic; zero means no limits.
	DiskIO offer.DiskIO `json:",omitzero"`
	// Borrowed means that the container runs on cpus and mem that other containers have requested.
	Borrowed bool `json:",omitzero"`

	// Runner is the name of the task's runner; empty means the slave's own.
	Runner string `json:",omitzero"`
	// Mounts are the persistent volumes, and an executor's socket, for a Declarer with FeatureVolumes.
	Mounts []Mount `json:",omitempty"`

	// ResolveSecrets is set if the container has secrets. A Runner calls it before it prepares the
	// container, and prepares the Spec that it returns, which has their values. It may wait for a
	// master. Neither that Spec, nor this one's inline secrets, nor the Plan may be written to disk.
	ResolveSecrets func(context.Context) (*Spec, error) `json:"-"`
}

// A Group is the containers of one launch group under the built-in executor.
type Group struct {
	// ID is common to the members, and unique among the slave's current groups.
	ID string
	// Resources belong to the group as a whole, in addition to those of its members.
	Resources resource.Resources
	// Shared limits this container by the sum of the members that share, instead of by its own
	// request.
	Shared bool
}

// A Plan says how to start a container's first process. Isolators add to it in chain order. It
// holds only plain values, because it is sent as JSON to the process that carries it out.
type Plan struct {
	// Argv is the program with its arguments. A name without '/' is looked up in the PATH of Environment. Unused for a function.
	Argv        []string
	Program     string   // the program, if it is not Argv[0]
	Environment []string // complete, NAME=value
	Directory   string   // working directory
	User        *User    // nil keeps the slave's user
	Umask       int
	Rlimits     []Rlimit
	// NoNewPrivileges keeps programs in the container from gaining rights by setuid bits or file capabilities. Linux only.
	NoNewPrivileges bool
	// Capabilities are those that the task keeps, by name in lower case and without "cap_"; empty means none, also for user 0. Linux only.
	Capabilities []string
	// Seccomp filters the task's system calls. Nil allows all. Linux only.
	Seccomp *Seccomp
	// Namespaces gives the container its own namespaces. Its first process then acts as init, and
	// the task is its child. Nil shares the host's namespaces. Linux only.
	Namespaces *Namespaces
	// Rootfs is the absolute path of the container's root directory. Empty means the host's. If it
	// is set, Directory, Argv and Program are resolved inside it. It requires Namespaces.
	Rootfs string
	// Mounts are added to the root and the sandbox, in order. They require Namespaces.
	Mounts []Mount
	// Cgroups are joined by the first process itself before Attach, which is faster than moving it
	// there. If it is nil before Prepare, the process cannot join by itself. Linux only.
	Cgroups *Cgroups

	// StopSignal is the number of the signal that asks the task to end. Zero means SIGTERM.
	StopSignal int `json:",omitempty"`
	// Devices are device nodes that the container gets and may open. An isolator that adds some
	// must come before the cgroup isolator in the chain. Linux only.
	Devices []Device `json:",omitempty"`
	// IDMap is the user namespace that is available to the container, or nil if there is none.
	// The namespace isolator sets it. It has no effect unless ContainerUser is set too.
	IDMap *IDMap `json:",omitempty"`
	// ContainerUser is the task's user inside a user namespace made from IDMap; User is then the
	// same user in the host's IDs. Nil means no user namespace. See [Plan.SetContainerUser].
	ContainerUser *User `json:",omitempty"`
}

// A Device is a device node of a container.
type Device struct {
	// Path is the node's absolute path in the container. Without Plan.Rootfs it must exist.
	Path string
	// Block is true for a block device and false for a character device.
	Block        bool
	Major, Minor uint32
	// Access is what the cgroup allows, as letters of "rwm". Empty means "rw".
	Access string
}

// Cgroups are a container's cgroups, as absolute paths. A process that cannot join one is moved
// into it.
type Cgroups struct {
	// Folder is the cgroup v2 directory, or empty.
	Folder string
	// Tasks has one file for each cgroup v1 hierarchy. A thread joins by writing its ID, or 0, to
	// it.
	Tasks []string
}

// SandboxPath is where a container with its own root file system finds its sandbox, as in Mesos.
// Other containers see the sandbox at its host path, or at Namespaces.SandboxAt.
const SandboxPath = "/mnt/mesos/sandbox"

// Namespaces configures a container's Linux PID, mount, IPC and UTS namespaces.
type Namespaces struct {
	// Network adds a network namespace, with only a loopback interface until an isolator adds more.
	Network bool
	// Cgroups adds a cgroup namespace, and puts Plan.Cgroups in the place of the host's /sys/fs/cgroup,
	// read-only. Network implies it.
	Cgroups bool `json:",omitempty"`
	// Sandbox is the host path of the container's sandbox.
	Sandbox string
	// SandboxAt is where a container on the host's root file system has its sandbox; empty means at
	// Sandbox. Its directory must exist, and shows nothing else. Within Among, Sandbox is a link to it.
	SandboxAt string `json:",omitempty"`
	// Among is the directory of all sandboxes. A container on the host's root file system sees only
	// its own sandbox in it. Empty lets it see them all.
	Among string
	// Temporary are host directories that are replaced by empty, private ones in the sandbox. They
	// must contain neither Among nor Sandbox, and require Among.
	Temporary []string
	// ShmBytes is the size of /dev/shm.
	ShmBytes int64
	// Masked are absolute paths that appear empty, and ReadOnly are paths that cannot be written.
	// Missing paths are skipped.
	Masked, ReadOnly []string
	// Hostname is the container's host name; empty keeps the host's. With its own root file system,
	// it is also written to /etc/hostname and /etc/hosts.
	Hostname string
	// Resolver is written to /etc/hosts and /etc/resolv.conf of its own root file system. Its name
	// servers replace any mount at /etc/resolv.conf. On the host's root file system, only its hosts apply.
	Resolver *offer.Resolver `json:",omitempty"`
	// Hidden are absolute host paths that a container on the host's root file system cannot open. Shown
	// and ShownReadOnly stay visible although they lie in a hidden or temporary directory. The longest
	// path decides, and Hidden wins a tie. Missing paths are skipped.
	Hidden, Shown, ShownReadOnly []string `json:",omitempty"`
	// Overlay is mounted at Plan.Rootfs in the container, for a slave that cannot mount it outside.
	Overlay *Overlay `json:",omitempty"`
}

// An Overlay describes an overlayfs mount by absolute paths.
type Overlay struct {
	Layers      []string // read-only, the lowest first
	Upper, Work string
	// Directories are created in the mounted overlay, unless it has something at their paths.
	Directories []string `json:",omitempty"`
}

// A Mount makes a host path or a secret visible in a container.
type Mount struct {
	// Field names the mount in error messages.
	Field string
	// Target is the mount point: absolute, or relative to the sandbox.
	Target string
	// Source is the absolute path of a host file or directory. Symbolic links must not lead out of
	// Within.
	Source string
	// Within is a trusted directory that contains Source. Empty means that the whole of Source is
	// trusted.
	Within string
	// HostRoot, if set, is a directory below Within that contains Source. Links on the way to it must
	// not lead out of Within, and links after it not out of itself.
	HostRoot string `json:",omitempty"`
	// Make creates a missing Source as a directory of the task's user.
	Make bool
	// Secret is the content of a file, instead of Source.
	Secret []byte
	// Owner and Mode are those of a Secret, as in offer.Volume.
	Owner string      `json:",omitempty"`
	Mode  fs.FileMode `json:",omitempty"`
	// ReadOnly keeps the container from writing to it.
	ReadOnly bool
	// Persistent marks Source as a persistent volume, a directory that the slave made as root. A
	// container with a user namespace is given it, because it could not change its owner or mode.
	Persistent bool `json:",omitempty"`
}

// Seccomp is the default system call filter. Calls that ordinary programs do not need fail with
// EPERM.
type Seccomp struct {
	Allow []string // names of calls on the default list that are allowed
}

// A User is an operating system user by number.
type User struct {
	UID, GID int
	Groups   []int
	Name     string
	Home     string
}

// An Rlimit is a resource limit of the operating system.
type Rlimit struct {
	Name       string // core, nofile, nproc, stack, fsize or memlock
	Soft, Hard uint64 // RlimitInfinity means none
	// AtMost lowers limits and never raises them, so that an unprivileged slave can set it.
	AtMost bool
}

// RlimitInfinity is an Rlimit without bound.
const RlimitInfinity = ^uint64(0)

// Setenv sets one variable, replacing an earlier value.
func (p *Plan) Setenv(name, value string) {
	prefix := name + "="
	for i, e := range p.Environment {
		if len(e) >= len(prefix) && e[:len(prefix)] == prefix {
			p.Environment[i] = prefix + value
			return
		}
	}
	p.Environment = append(p.Environment, prefix+value)
}

// Getenv returns the value of a variable, empty if it is not set.
func (p *Plan) Getenv(name string) string {
	prefix := name + "="
	for _, e := range p.Environment {
		if len(e) >= len(prefix) && e[:len(prefix)] == prefix {
			return e[len(prefix):]
		}
	}
	return ""
}
