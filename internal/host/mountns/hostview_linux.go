package mountns

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

// A treatment is what a container on the host's root file system finds at a path. Where two
// apply to the same path, the later one wins.
type treatment int

const (
	temporary treatment = iota
	shown
	shownReadOnly
	hidden
	ownSandbox
)

// A pathRule is one mount of such a container.
type pathRule struct {
	treatment
	name, real string // as configured, and without links
	at         string // where the container finds it; real, except for a sandbox with SandboxAt
	tree       int    // the detached mount to put there; unused for a hidden path
}

// restrictHostView covers what a container on the host's root file system must not see, and mounts the
// exceptions, its sandbox and its temporary directories on top.
func (r *room) restrictHostView() error {
	if r.plan.Rootfs != "" {
		return nil
	}
	defer unix.Umask(unix.Umask(0)) // of this thread, which has its own
	rules := r.pathRules()
	for n := range rules { // before anything is covered
		if err := r.detach(&rules[n]); err != nil {
			return fmt.Errorf("%s: %w", rules[n].name, err)
		}
	}
	var covers []int
	for _, rule := range rules {
		var err error
		if rule.treatment == hidden {
			covers, err = r.hide(rule, covers)
		} else {
			err = r.show(rule)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", rule.name, err)
		}
	}
	for _, rule := range rules {
		addName := r.alias
		if rule.at != rule.real {
			addName = r.linkHostPath
		}
		if err := addName(rule); err != nil {
			return fmt.Errorf("%s: %w", rule.name, err)
		}
	}
	for _, cover := range covers { // not the mounts on top of it
		if err := unix.MountSetattr(cover, "", unix.AT_EMPTY_PATH, &unix.MountAttr{Attr_set: unix.MOUNT_ATTR_RDONLY}); err != nil {
			return err
		}
	}
	return r.pinTemporary()
}

// pathRules returns the plan's paths that exist, each after those above it.
func (r *room) pathRules() (rules []pathRule) {
	n := r.plan.Namespaces
	add := func(t treatment, names ...string) {
		for _, name := range names {
			if real, err := filepath.EvalSymlinks(name); name != "" && err == nil && real != "/" {
				rules = append(rules, pathRule{treatment: t, name: name, real: real, at: real})
			}
		}
	}
	add(temporary, n.Temporary...)
	add(hidden, n.Among)
	add(hidden, n.Hidden...)
	if n.SandboxAt != "" { // on the host it is a link, on which no directory can be mounted
		add(hidden, filepath.Dir(n.SandboxAt))
	}
	if len(rules) > 0 {
		add(shown, n.Shown...)
		add(ownSandbox, n.Sandbox)
	}
	add(shownReadOnly, n.ShownReadOnly...)

	for i := range rules {
		if rules[i].treatment == ownSandbox && n.SandboxAt != "" {
			dir, name := filepath.Split(n.SandboxAt)
			rules[i].at = filepath.Join(RealPath(dir), name)
		}
	}
	slices.SortStableFunc(rules, func(a, b pathRule) int {
		return cmp.Or(cmp.Compare(len(a.at), len(b.at)), cmp.Compare(a.treatment, b.treatment))
	})
	return rules
}

// detach makes the mount that a rule shows.
func (r *room) detach(rule *pathRule) error {
	var from int
	var err error
	switch rule.treatment {
	case hidden:
		return nil
	case temporary:
		from, err = openTemporary(r.plan.Namespaces.Sandbox, rule.name, true)
	default:
		from, err = r.root.open(rule.real)
	}
	if err != nil {
		return err
	}
	if rule.tree, err = clone(r.keep(from), true); err != nil {
		return err
	}
	if r.keep(rule.tree); rule.treatment == shownReadOnly {
		return restrict(rule.tree, unix.MOUNT_ATTR_RDONLY)
	}
	return nil
}

// openTemporary opens the directory in the sandbox that stands for one of the host's. It follows no
// link, because other tasks may run as the sandbox's user.
func openTemporary(sandboxPath, name string, create bool) (int, error) {
	sandbox, err := unix.Open(sandboxPath, unix.O_PATH|unix.O_DIRECTORY|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0)
	if err != nil {
		return -1, err
	}
	defer unix.Close(sandbox)
	if create {
		if err := unix.Mkdirat(sandbox, temporaryName(name), unix.S_ISVTX|0o777); err != nil {
			return -1, fmt.Errorf("%s in the sandbox: %w", temporaryName(name), err)
		}
	}
	return view{fd: sandbox, resolve: noLinks}.open(temporaryName(name))
}

// sandboxPath returns where the sandbox is once restrictHostView has attached its mounts.
func (r *room) sandboxPath() string {
	n := r.plan.Namespaces
	if r.plan.Rootfs != "" {
		return n.Sandbox
	}
	return cmp.Or(n.SandboxAt, n.Sandbox)
}

// pinTemporary makes mount points of the temporary directories in the sandbox, so that the container
// cannot remove them.
func (r *room) pinTemporary() error {
	for _, name := range r.plan.Namespaces.Temporary {
		dir, err := openTemporary(r.sandboxPath(), name, false)
		if err != nil {
			return err
		}
		tree, err := clone(r.keep(dir), false)
		if err == nil {
			err = attach(r.keep(tree), dir)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	}
	return nil
}

// hide covers a path unless it is covered already. It adds the cover of a directory to covers, still
// writable for the mount points of exceptions.
func (r *room) hide(rule pathRule, covers []int) ([]int, error) {
	fd, err := r.root.open(rule.real)
	if errors.Is(err, fs.ErrNotExist) {
		return covers, nil
	}
	if err != nil {
		return nil, err
	}
	folder, err := isFolder(r.keep(fd))
	if err != nil {
		return nil, err
	}
	var cover int
	if folder {
		mode := "0711"
		if rule.name == filepath.Dir(r.plan.Namespaces.SandboxAt) { // tar and find open the sandbox's parent
			mode = "0755"
		}
		cover, err = newMount("tmpfs", harmless, option{"size", "4k"}, option{"mode", mode})
		covers = append(covers, cover)
	} else {
		cover, err = unix.OpenTree(unix.AT_FDCWD, os.DevNull, unix.OPEN_TREE_CLONE|unix.OPEN_TREE_CLOEXEC)
	}
	if err != nil {
		return nil, err
	}
	if r.keep(cover); !folder { // a forbidden device, so that opening it fails
		if err := restrict(cover, harmless|unix.MOUNT_ATTR_RDONLY); err != nil {
			return nil, err
		}
	}
	return covers, attach(cover, fd)
}

// show attaches a rule's mount, and creates its mount point where a cover is in the way.
func (r *room) show(rule pathRule) error {
	folder, err := isFolder(rule.tree)
	if err != nil {
		return err
	}
	fd, err := view{fd: r.root.fd, resolve: noLinks, makes: true}.ensure(rule.at, folder, owner{})
	if err != nil {
		return err
	}
	return attach(rule.tree, r.keep(fd))
}

// alias mounts a visible path at its configured name too, if a link on the way there was covered.
func (r *room) alias(rule pathRule) error {
	if rule.treatment == hidden || rule.name == rule.real {
		return nil
	}
	if _, err := os.Stat(rule.name); !errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	rule.treatment = shown // a clone keeps the attributes
	if err := r.detach(&rule); err != nil {
		return err
	}
	rule.at = RealPath(rule.name)
	return r.show(rule)
}

// linkHostPath makes the host path of a sandbox a link to its mount. A second mount would not do,
// because renames between the two would fail.
func (r *room) linkHostPath(rule pathRule) error {
	if err := r.link(rule.real, rule.at); err != nil || rule.name == rule.real {
		return err
	}
	return r.link(RealPath(rule.name), rule.at) // a link on the way there may be covered
}

// link creates a symbolic link in a cover. A path that is not covered stays as it is.
func (r *room) link(path, target string) error {
	dir, name := filepath.Split(path)
	fd, err := view{fd: r.root.fd, resolve: noLinks, makes: true}.ensure(dir, true, owner{})
	if err != nil {
		return err
	}

	if err := unix.Symlinkat(target, r.keep(fd), name); !errors.Is(err, unix.EEXIST) {
		return err
	}
	return nil
}

// temporaryName is what a directory of isolation.Namespaces.Temporary is called in the sandbox:
// .meros-tmp or .meros-var-tmp.
func temporaryName(folder string) string { return ".meros-" + strings.ReplaceAll(folder[1:], "/", "-") }
