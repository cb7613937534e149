// Package nodedir keeps root from starting a node in another user's work directory. The files that
// root would write there would lock that user out. It also remembers the port of a node's slave.
package nodedir

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/meros-project/meros/internal/base/osfile"
	"github.com/meros-project/meros/internal/base/shellword"
)

// IsRootsMaster reports whether dir has a master that last ran as root.
func IsRootsMaster(dir string) bool {
	uid, known := masterOwner(dir)
	return known && uid == 0
}

// masterOwner returns the user as whom the master in dir runs. Each start of a Raft master replaces
// its rollback guard, so that file tells more than the identity, which stays the first user's.
func masterOwner(dir string) (uid int, known bool) { return ownerOfFirst(dir, "guard", "identity") }

// CheckMaster refuses root if the master in dir is another user's. Dir may be empty or missing.
func CheckMaster(dir string) error {
	_, hasRaftLog := ownerOfFirst(dir, "raft.db")
	_, hasRun := ownerOfFirst(dir, "guard")
	if hasRaftLog && !hasRun {
		return nil // a restore gives its files to the directory's owner, who need not be the master's user
	}

	uid, _ := masterOwner(dir)
	return check("master", dir, uid, dir)
}

// CheckSlave is CheckMaster for a slave, whose journal each start replaces.
func CheckSlave(dir string) error {
	uid, _ := ownerOfFirst(dir, "meta/journal")

	// The content of sandboxes and volumes must keep its owners.
	own := []string{filepath.Join(dir, "meta")}
	if _, hasRuntimeDir := ownerOfFirst(dir, "run"); hasRuntimeDir {
		own = append(own, filepath.Join(dir, "run"))
	}
	return check("slave", dir, uid, own...)
}

func ownerOfFirst(dir string, names ...string) (uid int, known bool) {
	if dir == "" {
		return 0, false
	}
	for _, name := range names {
		if info, err := os.Stat(filepath.Join(dir, name)); err == nil {
			inode, known := osfile.InodeOf(info)
			return inode.UID, known
		}
	}
	return 0, false
}

// check refuses root for another owner's node. Root needs the directories in own to run that node.
func check(node, dir string, owner int, own ...string) error {
	if os.Geteuid() != 0 || owner == 0 || createsFilesAs(own[0], owner) {
		return nil
	}
	takeOver := shellword.Join(slices.Concat([]string{"chown", "-RH", "root"}, own)...)
	return fmt.Errorf("the %s in %s belongs to user %d, whom a start as root would lock out; start it as that user or, "+
		"to run it as root from now on, run: %s", node, dir, owner, takeOver)
}

// createsFilesAs reports whether the files that this process creates in dir get that owner. Root's
// do on NFS with root_squash, or on a mount with uid=.
func createsFilesAs(dir string, owner int) bool {
	f, err := os.CreateTemp(dir, ".owner-")
	if err != nil {
		return false
	}
	defer os.Remove(f.Name())
	defer f.Close()

	info, err := f.Stat()
	if err != nil {
		return false
	}
	inode, known := osfile.InodeOf(info)
	return known && inode.UID == owner
}
