package cgroup

import (
	"log/slog"
	"time"

	"github.com/meros-project/meros/internal/host/cgrouptree"
	"github.com/meros-project/meros/isolation"
)

// Config is the configuration of the cgroup isolator.
type Config struct {
	// Slave tells the containers of this slave from those of others on the machine. It must be the same whenever the slave is started,
	// and of no other: what carries this name and is not known to the slave is ended. Letters, digits, '-' and '_', at most 64. Required.
	Slave string
	// FormerSlave is the Slave of an earlier run, which other slaves may have had too. Recover takes
	// over the known containers that carry it, and leaves the others alone. Defaults to none.
	FormerSlave string
	// Root is the parent cgroup of containers, as a path below a hierarchy's mount point. It is created
	// when it is missing and removed when it is empty. Containers that were started under another Root
	// stay there, and are still managed. Defaults to a child of the cgroup that systemd delegates to
	// meros-tasks.service or to this process, and to "meros" if there is none.
	Root string
	// Processes bounds the processes and threads in a container. Negative means no bound. Defaults to 4,096.
	Processes int
	// TotalMemory limits the bytes that all containers in Root use together. A lower limit on a Root
	// that you name stays. Negative means no limit. Defaults to none, and in a slave to a value that
	// leaves 256 MiB to 1 GiB of the machine for the slave.
	TotalMemory int64
	// NoQuota leaves out the bound on cpu time: containers then share the processors by what they have requested. Defaults to false.
	NoQuota bool
	// BurstCPU lets a container without a limit of cpus use idle processors beyond its request. Unlike
	// with NoQuota, a limit that it names still holds. Defaults to false: its request is its limit.
	BurstCPU bool
	// Swap lets containers use swap beside their memory. Defaults to false.
	Swap bool
	// Devices are devices that containers may use beside the harmless ones, as version 1 has them written: "c 10:229 rwm", "b 8:* r", or
	// "a *:* rwm" for all there are. Defaults to none.
	Devices []string
	// KillTimeout bounds how long the processes of a container, once killed, may take to end. Defaults to 10 s.
	KillTimeout time.Duration
	// Mounts is the path of the table of mounts. Defaults to /proc/self/mountinfo.
	Mounts string
	// Logger is told of what could not be removed. Defaults to none.
	Logger *slog.Logger
}

// Validate reports the first field that cannot be used.
func (c Config) Validate() error { return cgrouptree.Config(c).Validate() }

// New returns the isolator for a chain of your own; a slave makes its own from slave.Config.Cgroup.
// It tries the machine's cgroups by making one, and the error says why they cannot be used. The
// isolator is also a fetch.Holder.
func New(cfg Config) (isolation.Isolator, error) {
	i, err := cgrouptree.New(cgrouptree.Config(cfg))
	if err != nil {
		return nil, err
	}
	return i, nil
}
