package image

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/meros-project/meros/internal/host/mountns"
	"github.com/meros-project/meros/isolation"
)

// mappingOf returns nil where overlayfs cannot use ID-mapped mounts: before Linux 5.19, and on file
// systems without ID mapping. It probes once for each mapping.
func (i *Isolator) mappingOf(ids isolation.IDMap) *mapping {
	i.mu.Lock()
	defer i.mu.Unlock()
	m, probed := i.mappings[ids]
	if probed {
		return m
	}
	ns, err := mountns.NewUserNamespace(ids)
	if err == nil {
		m = &mapping{ids: ids, ns: ns}
		if err = i.probeMapped(m); err != nil {
			m.attach = true
			err = i.probeMapped(m)
		}
		if err != nil {
			_ = ns.Close()
			m = nil
		}
	}
	if err != nil {
		i.cfg.Logger.Warn("overlayfs cannot map owners here, so each container gets a copy of its image", "err", err)
	}
	if !errors.Is(err, unix.ENOSPC) && !errors.Is(err, unix.EMFILE) && !errors.Is(err, unix.ENOMEM) { // these pass
		i.mappings[ids] = m
	}
	return m
}

func (i *Isolator) probeMapped(m *mapping) (err error) {
	dir := i.store.path("roots", "probe")
	defer func() { err = errors.Join(err, removeRoot(dir)) }()
	lower := filepath.Join(dir, "layers", "lower")
	if err := errors.Join(os.MkdirAll(lower, 0o700), os.Mkdir(rootOf(dir), 0o755), os.WriteFile(lower+"/file", nil, 0o600)); err != nil {
		return err
	}
	if err := m.mount(filepath.Dir(lower), []string{lower}, dir, false); err != nil {
		return err
	}
	var st unix.Stat_t
	if err := unix.Stat(rootOf(dir)+"/file", &st); err != nil {
		return err
	}
	if int(st.Uid) != m.ids.RootUID {
		return fmt.Errorf("a file of root belongs to user %d and not to %d", st.Uid, m.ids.RootUID)
	}
	return nil
}

// mount is mountLayers with mapped owners, for layers that are below parent.
func (m *mapping) mount(parent string, layers []string, dir string, setuid bool) (err error) {
	tree, err := unix.OpenTree(unix.AT_FDCWD, parent, unix.OPEN_TREE_CLONE|unix.OPEN_TREE_CLOEXEC)
	if err != nil {
		return fmt.Errorf("clone the mount of the layers: %w", err)
	}
	defer unix.Close(tree)
	attr := &unix.MountAttr{Attr_set: unix.MOUNT_ATTR_IDMAP | unix.MOUNT_ATTR_RDONLY, Userns_fd: uint64(m.ns.Fd()), Propagation: unix.MS_PRIVATE}
	if err := unix.MountSetattr(tree, "", unix.AT_EMPTY_PATH, attr); err != nil {
		return fmt.Errorf("map the owners of the layers: %w", err)
	}
	mapped := "/proc/self/fd/" + strconv.Itoa(tree) // overlayfs keeps its own reference
	if m.attach {
		mapped = filepath.Join(dir, "mapped")
		if err := os.Mkdir(mapped, 0o700); err != nil {
			return err
		}
		if err := unix.MoveMount(tree, "", unix.AT_FDCWD, mapped, unix.MOVE_MOUNT_F_EMPTY_PATH); err != nil {
			return fmt.Errorf("attach the layers: %w", err)
		}
		defer func() { err = errors.Join(err, unix.Unmount(mapped, unix.MNT_DETACH)) }()
	}
	lower := make([]string, len(layers))
	for n, l := range layers {
		lower[n] = mapped + strings.TrimPrefix(l, parent)
	}
	if err := mountLayers(lower, dir, setuid); err != nil {
		return err
	}
	return os.Chown(rootOf(dir), m.ids.RootUID, m.ids.RootGID)
}
