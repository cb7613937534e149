package mountns

import (
	"context"
	"fmt"
	"io/fs"
	"os"
	"syscall"

	"github.com/meros-project/meros/isolation"
)

// owner returns the task's user.
func (r *room) owner() owner {
	if u := r.plan.User; u != nil {
		return owner{u.UID, u.GID}
	}
	return owner{}
}

// containerRoot returns the user that the container sees as root.
func (r *room) containerRoot() owner {
	if r.plan.ContainerUser == nil {
		return owner{}
	}
	return owner{r.plan.IDMap.RootUID, r.plan.IDMap.RootGID}
}

// giveVolume gives a persistent volume to the task's user when a container with a user namespace
// first writes to it. If the image's user has files in it from runs without a user namespace, they
// get that user's mapped IDs. The top directory comes last, so an interrupted change is repeated.
func (r *room) giveVolume(m isolation.Mount) error {
	inside := r.plan.ContainerUser
	if inside == nil || !m.Persistent || m.ReadOnly || m.Within != "" {
		return nil
	}
	volume, err := os.OpenRoot(m.Source)
	if err != nil {
		return err
	}
	defer volume.Close()
	top, err := volume.Lstat(".")
	if err != nil || !r.mayTake(top) {
		return err
	}
	to := r.owner()
	if inside.UID != 0 {
		err = fs.WalkDir(volume.FS(), ".", func(name string, entry fs.DirEntry, err error) error {
			if err != nil {
				return err
			}
			select {
			case <-r.cancel:
				return context.Canceled
			default:
			}
			st, err := entry.Info()
			if err != nil || ownerOf(st).uid != inside.UID {
				return err
			}
			gid, ok := r.plan.IDMap.HostGID(ownerOf(st).gid)
			if !ok {
				gid = to.gid
			}
			return volume.Lchown(name, to.uid, gid)
		})
	}
	if err == nil {
		err = volume.Lchown(".", to.uid, to.gid)
	}
	if err != nil {
		return fmt.Errorf("give it to user %s: %w", inside.Name, err)
	}
	return nil
}

// mayTake reports whether a volume with this top directory is to be given to the task's user. The
// slave may have given it to a task without a user namespace. If that task's user is another and has
// closed it, it stays that user's, who may still be running.
func (r *room) mayTake(top fs.FileInfo) bool {
	ids, uid := r.plan.IDMap, ownerOf(top).uid
	isMapped := uid >= ids.Base && uid < ids.Base+ids.Size
	if ids.Single || isMapped || uid == r.owner().uid {
		return false
	}
	isOpen := top.Mode().Perm() == 0o777 // as the slave has made it
	return uid == 0 || uid == r.plan.ContainerUser.UID || isOpen
}

func ownerOf(st fs.FileInfo) owner {
	sys := st.Sys().(*syscall.Stat_t)
	return owner{int(sys.Uid), int(sys.Gid)}
}

// IsOwn reports whether a file belongs to this process's user.
func IsOwn(path string) bool {
	st, err := os.Stat(path)
	return err == nil && ownerOf(st).uid == os.Geteuid()
}
