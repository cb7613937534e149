package slave

import (
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"time"
)

const (
	// These two are RuntimeDirectory and TimeoutStopSec of deploy/systemd/meros-tasks.service.
	tasksUnitDir  = "/run/meros-tasks"
	tasksUnitWait = 90 * time.Second
	// maxShutdownGrace stays below the 30 minutes after which systemd forces a shutdown.
	maxShutdownGrace = 20 * time.Minute
)

// longGraces lists the containers for which meros-tasks.service must prolong a host's shutdown. It
// uses files, because the slave has stopped by then.
type longGraces struct {
	dir     string
	pending sync.Map // the grace of each such container, until it has a process
}

func (g *longGraces) expect(container string, grace time.Duration) {
	if grace > tasksUnitWait {
		g.pending.Store(container, min(grace, maxShutdownGrace))
	}
}

func (g *longGraces) list(container string, pid int) {
	if grace, ok := g.pending.LoadAndDelete(container); ok {
		line := fmt.Appendf(nil, "%d %.0f\n", pid, grace.(time.Duration).Seconds())
		_ = os.WriteFile(filepath.Join(g.dir, container), line, 0o600) // fails without the unit
	}
}

func (g *longGraces) unlist(container string) { _ = os.Remove(filepath.Join(g.dir, container)) }
