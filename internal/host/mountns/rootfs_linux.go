package mountns

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/meros-project/meros/internal/base/realpath"
	"github.com/meros-project/meros/isolation"
)

// A room is a container while it is furnished.
type room struct {
	plan     *isolation.Plan
	root     view
	procs    int   // the container's processes, mounted nowhere yet
	procsPut bool  // they are mounted, and closed
	open     []int // descriptors to close at the end

	cancel <-chan struct{} // closed when the container is no longer wanted; may be nil
}

// Furnish makes the mounts of a container, and its root folder its root. The calling thread, which is locked, is alone in the container's namespaces
// with its first process, and has what it has of the machine's rights; both have their root and working directory changed. processes is a file system
// of the container's processes, which only one of them can make; it is closed.
//
// Once cancel is closed, it stops changing the owners of a volume's files and returns
// context.Canceled. That change can take hours in a large volume.
func Furnish(p *isolation.Plan, processes int, cancel <-chan struct{}) error {
	r := &room{plan: p, procs: processes, cancel: cancel}
	defer r.close()
	// What the machine unmounts must not be kept busy; what is mounted here the machine must not see.
	if err := unix.Mount("", "/", "", unix.MS_SLAVE|unix.MS_REC, ""); err != nil {
		return fmt.Errorf("mounts: %w", err)
	}
	if err := r.findRoot(); err != nil {
		return fmt.Errorf("root file system: %w", err)
	}
	sources, err := r.sources()
	if err != nil {
		return err
	}
	if err := r.restrictHostView(); err != nil {
		return err
	}
	for _, step := range []struct {
		name string
		do   func() error
	}{{"/dev", r.devices}, {"devices", r.plannedDevices}, {"/sys", r.system}, {"/proc", r.processes}, {"masked paths", r.mask}, {"host name", r.name}, {"/etc", r.settings}} {
		if err := step.do(); err != nil {
			return fmt.Errorf("%s: %w", step.name, err)
		}
	}
	sandbox, err := r.sandbox()
	if err != nil {
		return fmt.Errorf("sandbox: %w", err)
	}
	for i := range p.Mounts {
		if err := r.mount(&p.Mounts[i], sources[i], sandbox); err != nil {
			return fmt.Errorf("%s: %w", p.Mounts[i].Field, err)
		}
	}
	if p.Rootfs == "" {
		return nil
	}
	if err := r.writeNameservers(); err != nil { // after the mounts, one of which may be a resolv.conf
		return fmt.Errorf("name servers: %w", err)
	}
	if o := p.Namespaces.Overlay; o != nil { // nobody could create these before the overlay was mounted
		for _, name := range o.Directories {
			if dir, err := r.root.ensure(name, true, owner{}); err == nil { // else the image has a file there
				_ = unix.Close(dir)
			}
		}
		dir, err := r.root.ensure(p.Directory, true, owner{})
		if err != nil {
			return fmt.Errorf("working directory %.200q: %w", p.Directory, err)
		}
		r.keep(dir)
	}
	return r.enter()
}

func (r *room) keep(fd int) int {
	r.open = append(r.open, fd)
	return fd
}

func (r *room) close() {
	if !r.procsPut {
		_ = unix.Close(r.procs)
	}
	for _, fd := range r.open {
		_ = unix.Close(fd)
	}
}

// findRoot opens the folder that paths of the container are looked up in. In the machine's root nothing is made.
func (r *room) findRoot() error {
	name := "/"
	r.root = view{resolve: asRoot}
	if r.plan.Rootfs != "" {
		name, r.root.makes = r.plan.Rootfs, true
		var err error
		if o := r.plan.Namespaces.Overlay; o != nil {
			err = MountOverlay(*o, name, false)
		} else {
			err = unix.Mount(name, name, "", unix.MS_BIND|unix.MS_REC, "")
		}
		if err != nil {
			return err
		}
	}
	fd, err := unix.Open(name, unix.O_PATH|unix.O_DIRECTORY|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0)
	if err != nil {
		return err
	}
	r.root.fd = r.keep(fd)
	return nil
}

// enter makes the root folder the root of this process, and forgets the machine's.
func (r *room) enter() error {
	if err := unix.Fchdir(r.root.fd); err != nil {
		return fmt.Errorf("root file system: %w", err)
	}
	if err := unix.PivotRoot(".", "."); err != nil {
		return fmt.Errorf("root file system: change to it: %w", err)
	}
	// Both are mounted at the same place now, the machine's on top.
	if err := unix.Unmount(".", unix.MNT_DETACH); err != nil {
		return fmt.Errorf("root file system: unmount the host's: %w", err)
	}
	return unix.Chdir("/")
}

// parts is where the machine's own parts are put, and looked up again: in a root folder of somebody else's making no link leads there, because what it
// leads to can be another place once something is mounted.
func (r *room) parts() view {
	v := r.root
	if r.plan.Rootfs != "" {
		v.resolve = noLinks
	}
	return v
}

// isPart reports whether a path is that of one of the machine's own parts.
func isPart(at string) bool {
	first, _, _ := strings.Cut(strings.TrimPrefix(at, "/"), "/")
	return first == "proc" || first == "sys" || first == "dev"
}

// put mounts what is mounted nowhere yet at a path of the container.
func (r *room) put(mount int, at string, folder bool) error {
	defer unix.Close(mount)
	where := r.root
	if isPart(at) {
		where = r.parts()
	}
	fd, err := where.ensure(at, folder, r.containerRoot())
	if err != nil {
		return fmt.Errorf("%s: %w", at, err)
	}
	defer unix.Close(fd)
	if !isPart(at) {
		if err := notKernels(fd); err != nil {
			return fmt.Errorf("%s: %w", at, err)
		}
	}
	if err := attach(mount, fd); err != nil {
		return fmt.Errorf("%s: %w", at, err)
	}
	return nil
}

// notKernels refuses what is open at fd where the kernel shows itself: programs with more rights than the container's, such as its init, believe what
// they find there.
func notKernels(fd int) error {
	var st unix.Statfs_t
	if err := unix.Fstatfs(fd, &st); err != nil {
		return err
	}
	if st.Type == unix.PROC_SUPER_MAGIC || st.Type == unix.SYSFS_MAGIC {
		return errors.New("is in /proc or /sys (allowed: a path elsewhere)")
	}
	return nil
}

// putNew mounts a new file system at a folder of the container.
func (r *room) putNew(kind, at string, attributes int, options ...option) error {
	mount, err := newMount(kind, attributes, options...)
	if err != nil {
		return fmt.Errorf("%s: %w", at, err)
	}
	return r.put(mount, at, true)
}

const harmless = unix.MOUNT_ATTR_NOSUID | unix.MOUNT_ATTR_NODEV | unix.MOUNT_ATTR_NOEXEC

func (r *room) processes() error {
	r.procsPut = true
	return r.put(r.procs, "/proc", true)
}

// mask hides what a container is not to see, and makes read-only what it is not to change. What is missing is passed over.
func (r *room) mask() error {
	paths := r.parts()
	empty := -1 // the first directory's cover; a bind mount of it is cheaper than another file system
	for _, name := range r.plan.Namespaces.Masked {
		fd, err := paths.open(name)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		r.keep(fd)
		folder, err := isFolder(fd)
		if err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		var cover int
		switch {
		case !folder:
			cover, err = unix.OpenTree(unix.AT_FDCWD, "/dev/null", unix.OPEN_TREE_CLONE|unix.OPEN_TREE_CLOEXEC)
		case empty >= 0:
			cover, err = clone(empty, false)
		default:
			cover, err = newMount("tmpfs", harmless|unix.MOUNT_ATTR_RDONLY, option{"size", "4k"}, option{"mode", "0555"})
			empty = cover
		}
		if err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		if err := attach(r.keep(cover), fd); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	}
	for _, name := range r.plan.Namespaces.ReadOnly {
		fd, err := paths.open(name)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		tree, err := clone(r.keep(fd), true)
		if err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		if err := restrict(r.keep(tree), unix.MOUNT_ATTR_RDONLY); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		if err := attach(tree, fd); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	}
	return nil
}

// settings mounts the files by which the container finds itself and others by name.
func (r *room) settings() error {
	if r.plan.Rootfs == "" {
		if r.plan.Namespaces.Resolver == nil {
			return nil
		}
		if err := r.writeHosts(); !errors.Is(err, fs.ErrNotExist) { // a host may have no such file to cover
			return err
		}
		return nil
	}

	if name := r.plan.Namespaces.Hostname; name != "" {
		if err := r.writeFile("/etc/hostname", []byte(name+"\n")); err != nil {
			return err
		}
	}
	files := []string{"/etc/hosts", "/etc/resolv.conf"}
	if r.plan.Namespaces.Network {
		files = files[:1]
	}
	if ns := r.plan.Namespaces; ns.Hostname != "" || ns.Resolver != nil {
		files = files[1:]
		if err := r.writeHosts(); err != nil {
			return err
		}
	}
	for _, name := range files {
		tree, err := unix.OpenTree(unix.AT_FDCWD, name, unix.OPEN_TREE_CLONE|unix.OPEN_TREE_CLOEXEC)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return err
		}
		if err := restrict(tree, harmless|unix.MOUNT_ATTR_RDONLY); err != nil {
			_ = unix.Close(tree)
			return err
		}
		if err := r.put(tree, name, false); err != nil {
			return err
		}
	}
	return nil
}

// name gives the container its host name.
func (r *room) name() error {
	if r.plan.Namespaces.Hostname == "" {
		return nil
	}
	return unix.Sethostname([]byte(r.plan.Namespaces.Hostname))
}

// sandbox is where the container's sandbox is looked up, mounted in its own root folder if it has one.
func (r *room) sandbox() (view, error) {
	v := view{resolve: noLinks, makes: true}
	from, err := unix.Open(r.sandboxPath(), unix.O_PATH|unix.O_DIRECTORY|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0)
	if err != nil {
		return v, err
	}
	v.fd = r.keep(from)
	if r.plan.Rootfs == "" {
		return v, nil
	}
	tree, err := clone(from, false)
	if err != nil {
		return v, err
	}
	if err := restrict(tree, unix.MOUNT_ATTR_NOSUID|unix.MOUNT_ATTR_NODEV); err != nil {
		_ = unix.Close(tree)
		return v, err
	}
	if err := r.put(tree, isolation.SandboxPath, true); err != nil {
		return v, err
	}
	inside, err := r.root.open(isolation.SandboxPath)
	if err == nil {
		v.fd = r.keep(inside)
	}
	return v, err
}

// CheckSource reports whether the source of a mount is there, or what is wrong with its path.
func CheckSource(m isolation.Mount) error {
	fd, err := openSource(m, owner{})
	if err == nil {
		_ = unix.Close(fd)
	}
	return err
}

// openSource opens what a mount shows.
func openSource(m isolation.Mount, to owner) (int, error) {
	if m.Within == "" {
		return unix.Open(m.Source, unix.O_PATH|unix.O_CLOEXEC, 0)
	}
	within, err := openBoundary(m)
	if err != nil {
		return -1, err
	}
	rest, err := filepath.Rel(cmp.Or(m.HostRoot, m.Within), m.Source)
	if err != nil || rest == "." {
		return within, err
	}
	defer unix.Close(within)
	v := view{fd: within, resolve: withLinks, makes: m.Make}
	if m.Make { // in a sandbox, where others than the slave's owner make links
		v.resolve = noLinks
	} else if m.HostRoot != "" {
		if resolved, inside := realpath.Rel(m.HostRoot, m.Source); inside {
			rest = resolved
		}
	}
	return v.ensure(rest, true, to)
}

// openBoundary opens the directory that a mount's source must not lead out of. A task may have chosen
// its own HostRoot, so that is not trusted.
func openBoundary(m isolation.Mount) (int, error) {
	if m.HostRoot == "" {
		return unix.Open(m.Within, unix.O_PATH|unix.O_CLOEXEC, 0)
	}
	return openSource(isolation.Mount{Source: m.HostRoot, Within: m.Within}, owner{})
}

// sources opens what the volumes show, while the machine's root is still the root.
func (r *room) sources() ([]int, error) {
	all := make([]int, len(r.plan.Mounts))
	for i, m := range r.plan.Mounts {
		tree, err := -1, error(nil)
		if m.Secret != nil {
			tree, err = r.secret(&m)
		} else {
			var fd int
			if err = r.giveVolume(m); err == nil {
				fd, err = openSource(m, r.owner())
			}
			if err == nil {
				tree, err = clone(r.keep(fd), true)
			}
		}
		if err != nil {
			return nil, fmt.Errorf("%s: %w", m.Field, err)
		}
		all[i] = r.keep(tree)
		attributes := uint64(unix.MOUNT_ATTR_NOSUID | unix.MOUNT_ATTR_NODEV)
		if m.ReadOnly {
			attributes |= unix.MOUNT_ATTR_RDONLY
		}
		if err := restrict(tree, attributes); err != nil {
			return nil, fmt.Errorf("%s: %w", m.Field, err)
		}
	}
	return all, nil
}

// mount shows the container one of its volumes.
func (r *room) mount(m *isolation.Mount, source int, sandbox view) error {
	folder, err := isFolder(source)
	if err != nil {
		return err
	}
	where, owner, target := r.root, r.containerRoot(), m.Target
	switch {
	case !filepath.IsAbs(m.Target):
		where, owner = sandbox, r.owner()
	case r.plan.Rootfs != "" && Below(isolation.SandboxPath, m.Target):
		where, target = sandbox, strings.TrimPrefix(m.Target, isolation.SandboxPath)
		where.resolve = withLinks // but not absolute ones, which a fetched archive may hold
	case r.plan.Rootfs == "":
		where.resolve = noLinks // which could be another task's
		if rest, inSandbox := strings.CutPrefix(m.Target, r.plan.Namespaces.Sandbox+"/"); inSandbox {
			target = filepath.Join(r.sandboxPath(), rest)
		}
		for _, folder := range r.plan.Namespaces.Temporary {
			if Below(folder, m.Target) { // which is empty
				where.makes, owner = true, r.owner()
			}
		}
	}
	fd, err := where.ensure(target, folder, owner)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("containerPath %.80q: does not exist (allowed: an existing path, for a container without an image)", m.Target)
	case err != nil:
		return fmt.Errorf("containerPath %.80q: %w", m.Target, err)
	}
	defer unix.Close(fd)
	if err := notKernels(fd); err != nil {
		return fmt.Errorf("containerPath %.80q: %w", m.Target, err)
	}
	there, err := isFolder(fd)
	switch {
	case err != nil:
		return err
	case isMount(fd) && !slices.Contains(r.plan.Namespaces.Temporary, m.Target) && !r.isNameFile(m.Target):
		return fmt.Errorf("containerPath %.80q: something is mounted there (allowed: a path where nothing is)", m.Target)
	case folder && !there:
		return fmt.Errorf("containerPath %.80q: is a file, but the volume is a directory", m.Target)
	case there && !folder:
		return fmt.Errorf("containerPath %.80q: is a directory, but the volume is a file", m.Target)
	}
	if err := attach(source, fd); err != nil {
		return fmt.Errorf("containerPath %.80q: %w", m.Target, err)
	}
	return nil
}
