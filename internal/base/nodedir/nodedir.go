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

// CheckMaster is Check for a master alone.
func CheckMaster(dir string) error { return Check(dir, "") }

// CheckSlave is Check for a slave alone.
func CheckSlave(dir string) error { return Check("", dir) }

// Check refuses root if the master or the slave in these directories is another user's. Either
// directory may be empty or missing.
func Check(masterDir, slaveDir string) error {
	foreign := slices.DeleteFunc([]node{masterIn(masterDir), slaveIn(slaveDir)}, node.mayStart)
	if len(foreign) == 0 {
		return nil
	}

	takeOver := []string{"chown", "-RH", "root"}
	for _, n := range foreign {
		takeOver = append(takeOver, n.needs...)
	}
	first := foreign[0]
	return fmt.Errorf("the %s in %s belongs to user %d, whom a start as root would lock out; start it as that user or, "+
		"to run it as root from now on, run: %s", first.kind, first.dir, first.owner, shellword.Join(takeOver...))
}

// A node is the master or the slave in a directory.
type node struct {
	kind, dir string
	owner     int
	needs     []string // the directories that its user must own
}

func (n node) mayStart() bool {
	return os.Geteuid() != 0 || n.owner == 0 || createsFilesAs(n.needs[0], n.owner)
}

func masterIn(dir string) node {
	_, hasRaftLog := ownerOfFirst(dir, "raft.db")
	_, hasRun := ownerOfFirst(dir, "guard")
	if hasRaftLog && !hasRun {
		return node{} // a restore gives its files to the directory's owner, who need not be the master's user
	}

	uid, _ := masterOwner(dir)
	return node{kind: "master", dir: dir, owner: uid, needs: []string{dir}}
}

func slaveIn(dir string) node {
	uid, _ := ownerOfFirst(dir, "meta/journal") // each start replaces it

	// The content of sandboxes and volumes must keep its owners.
	needs := []string{filepath.Join(dir, "meta")}
	if _, hasRuntimeDir := ownerOfFirst(dir, "run"); hasRuntimeDir {
		needs = append(needs, filepath.Join(dir, "run"))
	}
	return node{kind: "slave", dir: dir, owner: uid, needs: needs}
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
