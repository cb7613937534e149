package server

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/meros-project/meros/internal/cli/cmdutil"
	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/isolation/process"
)

const (
	defaultLockedMB = 8
	maxLockedMB     = 1 << 30
	maxTaskDevices  = 256 // each costs every task a mount
)

// deviceFlags give tasks what FUSE and RDMA need.
type deviceFlags struct {
	paths    []string
	lockedMB int64
}

func (f *deviceFlags) add(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.StringSliceVar(&f.paths, "task-devices", nil, "comma-separated `PATHS` of character devices that every task may read and write, whatever their\n"+
		"permissions, as in /dev/fuse,/dev/infiniband/uverbs*; none by default; Linux only")
	flags.Int64Var(&f.lockedMB, "task-locked-mem", defaultLockedMB, "`MB` of memory that each process of a task may lock, -1 for no limit")
}

func (f *deviceFlags) configure(cfg *process.Config) error {
	for _, pattern := range f.paths {
		devices, err := findDevices(pattern)
		if err != nil {
			return cmdutil.BadFlag("task-devices", pattern, err.Error())
		}
		cfg.Devices = append(cfg.Devices, devices...)
	}
	if len(cfg.Devices) > maxTaskDevices {
		return cmdutil.BadFlag("task-devices", strings.Join(f.paths, ","), fmt.Sprintf("must name at most %d devices", maxTaskDevices))
	}

	value := strconv.FormatInt(f.lockedMB, 10)
	switch {
	case f.lockedMB == defaultLockedMB: // the default yields to a lower limit of the slave
		return nil
	case f.lockedMB == -1:
		cfg.LockedBytes = isolation.RlimitInfinity
	case f.lockedMB < 1 || f.lockedMB > maxLockedMB:
		return cmdutil.BadFlag("task-locked-mem", value, fmt.Sprintf("must be from 1 to %d, or -1 for no limit", maxLockedMB))
	default:
		cfg.LockedBytes = uint64(f.lockedMB) << 20
	}
	if err := raiseLockedMemory(cfg.LockedBytes); err != nil {
		return cmdutil.BadFlag("task-locked-mem", value, err.Error())
	}
	return nil
}
