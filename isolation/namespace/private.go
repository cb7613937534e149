package namespace

import (
	"fmt"
	"os"
	"os/user"
	"path/filepath"
	"slices"

	"github.com/meros-project/meros/internal/host/mountns"
)

// The bounds of the search for private entries in a data directory: how many are hidden, how many
// directories are read, and how many entries of each.
const maxClosed, maxSearched, maxEntries = 64, 128, 1024

// surroundings are the places of a slave without root.
type surroundings struct {
	homes            []string
	sockets          []string // through which a task could act as the user outside its container
	current, program string
}

func findSurroundings() (s surroundings) {
	if u, err := user.Current(); err == nil {
		s.homes = append(s.homes, u.HomeDir)
	}
	if home, err := os.UserHomeDir(); err == nil {
		s.homes = append(s.homes, home)
	}
	// A system user's home can be a directory such as / or /bin.
	s.homes = slices.DeleteFunc(s.homes, func(home string) bool {
		return !filepath.IsAbs(home) || mountns.RealPath(home) == "/" || !mountns.IsOwn(home)
	})
	uid := os.Geteuid()
	for _, pattern := range []string{fmt.Sprint("/run/user/", uid), "/run/credentials", "/run/dbus", "/run/screen", "/run/docker.sock",
		"/run/podman", "/run/libvirt", fmt.Sprint("/tmp/tmux-", uid), fmt.Sprintf("/tmp/krb5cc_%d*", uid), "/tmp/ssh-*", "/tmp/.X11-unix"} {
		found, _ := filepath.Glob(pattern)
		// Other users can create names in /tmp, and must not decide what is hidden.
		s.sockets = append(s.sockets, slices.DeleteFunc(found, func(path string) bool {
			st, err := os.Lstat(path)
			return err != nil || mountns.Below("/tmp", path) && (st.Mode()&os.ModeSymlink != 0 || !mountns.IsOwn(path) && path != "/tmp/.X11-unix")
		})...)
	}
	s.current, _ = os.Getwd()
	s.program, _ = os.Executable()
	return s
}

// withSurroundings returns c with the default paths of a slave without root, and the user's files among
// them that it hides.
func (c Config) withSurroundings(s surroundings) (_ Config, private []string) {
	asked := slices.Concat(c.Shown, c.ShownReadOnly)
	notAsked := func(paths []string) []string {
		return slices.DeleteFunc(slices.Clone(paths), func(path string) bool { return inAny(asked, path) })
	}
	private = slices.Compact(notAsked(s.homes))
	for _, dir := range append([]string{s.current}, c.DataDirs...) {
		contains := func(path string) bool { return inAny([]string{dir}, path) }
		if dir == "" || inAny(slices.Concat(asked, c.Hidden), dir) || slices.ContainsFunc(slices.Concat(s.homes, s.sockets, temporaryFolders), contains) {
			continue
		}
		closed, ok := closedEntries(dir, func(path string) bool {
			return inAny(slices.Concat(asked, c.Hidden), path) || slices.Contains(c.DataDirs, path)
		})
		if !ok {
			private = append(private, dir)
			continue
		}
		c.Shown, private = append(slices.Clip(c.Shown), dir), append(private, closed...)
		for _, path := range c.Hidden { // a mount point cannot be renamed, which would carry the hidden path away
			for above := filepath.Dir(path); mountns.Below(dir, above); above = filepath.Dir(above) {
				if !inAny(slices.Concat(closed, c.Hidden, c.ShownReadOnly), above) && !slices.Contains(c.Shown, above) {
					c.Shown = append(c.Shown, above)
				}
			}
		}
	}
	c.Hidden = slices.Concat(c.Hidden, private, notAsked(s.sockets))
	if s.program != "" {
		c.ShownReadOnly = append(slices.Clip(c.ShownReadOnly), s.program)
	}
	return c, private
}

// closedEntries returns the user's own files and directories below dir that other users cannot read,
// the shallowest first. Programs are left out. It returns false if dir itself has more than maxClosed.
func closedEntries(dir string, skip func(string) bool) (paths []string, ok bool) {
	queue := []string{dir}
	for n := 0; n < len(queue) && n < maxSearched; n++ {
		entries, _ := os.ReadDir(queue[n]) // a task could not list it either
		for _, e := range entries[:min(len(entries), maxEntries)] {
			path := filepath.Join(queue[n], e.Name())
			switch st, err := e.Info(); {
			case err != nil, st.Mode().IsRegular() && st.Mode()&0o100 != 0:
			case st.Mode()&0o005 != 0:
				if e.IsDir() && !skip(path) {
					queue = append(queue, path)
				}
			case !mountns.IsOwn(path) || skip(path):
			case len(paths) == maxClosed:
				return paths, n > 0
			default:
				paths = append(paths, path)
			}
		}
	}
	return paths, true
}

// inAny reports whether path is one of dirs or lies in one, after links are resolved.
func inAny(dirs []string, path string) bool {
	path = mountns.RealPath(path)
	return slices.ContainsFunc(dirs, func(dir string) bool {
		dir = mountns.RealPath(dir)
		return dir == path || mountns.Below(dir, path)
	})
}
