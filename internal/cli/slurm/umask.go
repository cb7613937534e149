package slurm

import (
	"os/exec"
	"sync"
)

// umaskMu is held while this process has the umask of a child.
var umaskMu sync.Mutex

func ownUmask() int {
	mask := umask(0o077)
	umask(mask)
	return mask
}

func startWithUmask(cmd *exec.Cmd, mask int) error {
	umaskMu.Lock()
	defer umaskMu.Unlock()

	own := umask(mask)
	defer umask(own)
	return cmd.Start()
}
