package namespace

import (
	"fmt"
	"os"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/meros-project/meros/isolation"
)

// A Step is one call that makes something of a container's mounts what it is to be.
type Step struct {
	What string // for people
	// Target is the path that it is about. All else empty but Attributes or Clear, which are the system's MOUNT_ATTR_*: the mount there, and all below it,
	// get or lose these.
	Target            string
	Attributes, Clear uint64
	Mode              uint32 // a new folder, with these permissions
	// As mount(2) takes them.
	Source, Kind, Options string
	Flags                 uintptr
}

const harmlessFlags = unix.MS_NOSUID | unix.MS_NODEV | unix.MS_NOEXEC

// Steps are what Furnish does for a container that has the machine's root folder and nothing particular: a list that its first process, in new
// namespaces, can go through by itself. ok is false for any other, and on a machine that is not like most.
func Steps(p *isolation.Plan) (steps []Step, ok bool) {
	n := p.Namespaces
	if n == nil || n.Network || n.Hostname != "" || p.Rootfs != "" || len(p.Mounts) > 0 || len(p.Devices) > 0 || p.ContainerUser != nil ||
		!isMountAt("/sys") || !isMountAt("/proc") {
		return nil, false
	}
	steps = append(steps, Step{What: "mounts", Target: "/", Flags: unix.MS_SLAVE | unix.MS_REC})
	steps = append(steps, alone(n)...)
	if st, err := os.Stat("/dev/shm"); err == nil && st.IsDir() {
		steps = append(steps, Step{What: "/dev/shm", Source: "tmpfs", Target: "/dev/shm", Kind: "tmpfs", Flags: harmlessFlags, Options: fmt.Sprintf("mode=1777,size=%d", n.ShmBytes)})
	}
	if st, err := os.Stat("/dev/mqueue"); err == nil && st.IsDir() {
		steps = append(steps, Step{What: "/dev/mqueue", Source: "mqueue", Target: "/dev/mqueue", Kind: "mqueue", Flags: harmlessFlags})
	}
	steps = append(steps, Step{What: "/sys", Target: "/sys", Attributes: harmless | unix.MOUNT_ATTR_RDONLY},
		Step{What: "/proc", Source: "proc", Target: "/proc", Kind: "proc", Flags: harmlessFlags})
	nothing := ""
	for _, name := range n.Masked {
		st, err := os.Stat(name) // what there is in /proc is the same in each
		switch {
		case err != nil:
			continue
		case !st.IsDir():
			steps = append(steps, Step{What: name, Source: "/dev/null", Target: name, Flags: unix.MS_BIND})
		case nothing != "":
			steps = append(steps, Step{What: name, Source: nothing, Target: name, Flags: unix.MS_BIND})
		default:
			nothing = name
			steps = append(steps, Step{What: name, Source: "tmpfs", Target: name, Kind: "tmpfs", Flags: harmlessFlags | unix.MS_RDONLY, Options: "size=4k,mode=0555"})
		}
	}
	for _, name := range n.ReadOnly {
		if _, err := os.Stat(name); err == nil {
			steps = append(steps, Step{What: name, Source: name, Target: name, Flags: unix.MS_BIND | unix.MS_REC}, Step{What: name, Target: name, Attributes: unix.MOUNT_ATTR_RDONLY})
		}
	}
	return steps, true
}

// alone are the steps after which a container with the machine's root folder sees no sandbox but its own. That waits at /proc while the others are
// covered, where something is mounted for certain.
func alone(n *isolation.Namespaces) []Step {
	if n.Among == "" {
		return nil
	}
	steps := []Step{{What: "sandbox", Source: n.Sandbox, Target: "/proc", Flags: unix.MS_BIND},
		{What: "others' sandboxes", Source: "tmpfs", Target: n.Among, Kind: "tmpfs", Flags: harmlessFlags, Options: "size=4k,mode=0711"}}
	for at := len(n.Among) + 1; at < len(n.Sandbox); at++ {
		if n.Sandbox[at] == '/' {
			steps = append(steps, Step{What: "sandbox", Target: n.Sandbox[:at], Mode: 0o711})
		}
	}
	steps = append(steps, Step{What: "sandbox", Target: n.Sandbox, Mode: 0o711},
		Step{What: "others' sandboxes", Target: n.Among, Attributes: unix.MOUNT_ATTR_RDONLY})
	if len(n.Temporary) > 0 { // whose names in the sandbox are no links by then, though others may run as the task's user
		steps = append(steps, Step{What: "sandbox", Target: "/proc", Attributes: unix.MOUNT_ATTR_NOSYMFOLLOW})
		for _, folder := range n.Temporary {
			own := "/proc/" + TemporaryName(folder)
			steps = append(steps, Step{What: own[len("/proc/"):] + " in the sandbox", Target: own, Mode: unix.S_ISVTX | 0o777},
				Step{What: folder, Source: own, Target: own, Flags: unix.MS_BIND}, // so that the container cannot remove it
				Step{What: folder, Source: own, Target: folder, Flags: unix.MS_BIND}, Step{What: folder, Target: folder, Clear: unix.MOUNT_ATTR_NOSYMFOLLOW})
		}
		steps = append(steps, Step{What: "sandbox", Target: "/proc", Clear: unix.MOUNT_ATTR_NOSYMFOLLOW})
	}
	return append(steps, Step{What: "sandbox", Source: "/proc", Target: n.Sandbox, Flags: unix.MS_MOVE})
}

// TemporaryName is what a folder of isolation.Namespaces.Temporary is called in the sandbox: .meros-tmp or .meros-var-tmp.
func TemporaryName(folder string) string { return ".meros-" + strings.ReplaceAll(folder[1:], "/", "-") }

// do makes a step of the calling thread's, whose umask is zero.
func (s *Step) do() (err error) {
	switch {
	case s.Mode != 0:
		err = unix.Mkdir(s.Target, s.Mode)
	case s.Attributes|s.Clear != 0:
		err = unix.MountSetattr(unix.AT_FDCWD, s.Target, unix.AT_RECURSIVE, &unix.MountAttr{Attr_set: s.Attributes, Attr_clr: s.Clear})
	default:
		err = unix.Mount(s.Source, s.Target, s.Kind, s.Flags, s.Options)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", s.What, err)
	}
	return nil
}

func isMountAt(path string) bool {
	var st unix.Statx_t
	return unix.Statx(unix.AT_FDCWD, path, 0, 0, &st) == nil && st.Attributes&unix.STATX_ATTR_MOUNT_ROOT != 0
}
