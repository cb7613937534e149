package shopcluster

import (
	"bufio"
	"bytes"
	"fmt"
	"os/exec"
	"path/filepath"
	"sync/atomic"
	"syscall"

	"github.com/meros-project/meros/internal/testutil/harness"
)

// A Load is `shop load` on a slave's host, with the resolver of that slave's tasks. It is no task,
// so that a drain does not end it.
type Load struct {
	process          *harness.Piped
	errs             bytes.Buffer
	done             chan struct{}
	requests, failed atomic.Int64
}

// StartLoad sends requests to a URL until Stop, each on a new connection.
func (c *Cluster) StartLoad(slave, url string) (*Load, error) {
	const script = `mount --bind "$0" /etc/resolv.conf && exec "$@"` // in a mount namespace of its own
	l := &Load{done: make(chan struct{})}
	cmd := exec.Command("unshare", "--mount", "--propagation", "private", "sh", "-c", script,
		filepath.Join(c.Dir, slave, "discovery", "resolv.conf"), c.Shop, "load", url)
	cmd.Stderr = &l.errs
	var err error
	l.process, err = harness.StartPiped(c.Host(slave), cmd, "")
	if err != nil {
		return nil, err
	}
	go func() {
		defer close(l.done)
		for lines := bufio.NewScanner(l.process); lines.Scan(); {
			var requests, failed int64
			if _, err := fmt.Sscanf(lines.Text(), "%d requests, %d failed", &requests, &failed); err == nil {
				l.requests.Store(requests)
				l.failed.Store(failed)
			}
		}
		l.process.Wait() // it exits with 1 if a request has failed
	}()
	return l, nil
}

// Requests returns how many were sent, as of up to a second ago.
func (l *Load) Requests() int { return int(l.requests.Load()) }

// Stop ends the load, and returns its counts and its first errors. It may be called again.
func (l *Load) Stop() (requests, failed int, errors string) {
	_ = l.process.Signal(syscall.SIGTERM)
	<-l.done
	return l.Requests(), int(l.failed.Load()), l.errs.String()
}
