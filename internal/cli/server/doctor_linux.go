package server

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/meros-project/meros/internal/host/cgrouptree"
	"github.com/meros-project/meros/internal/host/firewall"
	"github.com/meros-project/meros/internal/host/services"
	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/isolation/fetch"
	"github.com/meros-project/meros/isolation/namespace"
	"github.com/meros-project/meros/isolation/process"
)

// checkIsolation asks the isolators what they would report at a slave's start.
func (d *doctor) checkIsolation(ctx context.Context) {
	lacks := func(l isolation.Lacker) error {
		if missing := l.Lacks(); len(missing) > 0 {
			return errors.New(strings.Join(missing, "; "))
		}
		return nil
	}
	fd, err := unix.PidfdOpen(os.Getpid(), 0)
	if err == nil {
		err = unix.CloseRange(uint(fd), uint(fd), 0)
	}
	d.require("kernel", os.NewSyscallError("pidfd_open or close_range", err), checkError, "Use Linux 5.15 or later.")
	d.require("task privileges", lacks(process.New(process.Config{})), checkWarning, "Run the slave as root, on a kernel with seccomp.")
	d.require("cgroups", cgrouptree.Detect(), checkWarning, "Give the slave writable cpu, memory and pids controllers.")
	d.require("disk limits", cgrouptree.DetectDiskIO(), checkWarning, "To run tasks with disk limits here, use cgroup v2 and delegate its io controller.")
	d.require("downloads", lacks(new(fetch.Isolator)), checkWarning, "Use Linux 5.19 or later, with Landlock enabled.")
	spaces, err := namespace.New(namespace.Config{})
	d.require("namespaces", err, checkWarning, "For images, volumes and secrets, run the slave as root or allow user namespaces.")
	if err == nil {
		d.require("user namespaces", lacks(spaces), checkWarning, "Raise user.max_user_namespaces, or choose a free --user-namespace-base.")
	}
	if err = services.Supported(); err == nil {
		err = os.NewSyscallError("nft list tables", exec.CommandContext(ctx, "nft", "list", "tables").Run())
	}
	d.require("nftables", err, checkWarning, "For service names and the bridge, install nftables and run the slave as root.")
	if err != nil {
		return
	}
	if command := firewall.AllowDNAT(firewall.Dropping(ctx)); command != "" {
		d.add("firewall", checkError, "drops forwarded packets, which blocks service ports", "Run: "+command)
	} else {
		d.add("firewall", checkOK, "forwards connections to service ports", "")
	}
}

func (d *doctor) checkSpace(dir string) {
	var st unix.Statfs_t
	if unix.Statfs(dir, &st) != nil {
		return // the flush reports it
	}
	free := st.Bavail * uint64(st.Bsize) >> 20
	d.add("disk space", grade(free < 256, free < 1024 || st.Bavail < st.Blocks/20), fmt.Sprintf("%d MiB free in %s", free, dir),
		"Free some space. By default a slave takes no work below 256 MiB, and is chosen last below 5 %.")
}

func isInMemory(dir string) bool {
	var st unix.Statfs_t
	return unix.Statfs(dir, &st) == nil && st.Type == unix.TMPFS_MAGIC
}
