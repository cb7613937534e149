package slave

import (
	"fmt"
	"path"
	"strconv"
	"strings"

	"github.com/meros-project/meros/internal/base/shellword"
	"github.com/meros-project/meros/internal/core/slavecore"
	"github.com/meros-project/meros/internal/host/privilege"
	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/slave/internal/duty"
)

// explainExecutorExit adds what may tell why an executor has ended before it subscribed.
func (s *Slave) explainExecutorExit(ev *slavecore.Exited) {
	s.live.mu.Lock()
	spec := s.live.specs[ev.Container]
	uid, hasUser := s.live.users[ev.Container]
	s.live.mu.Unlock()
	if spec == nil || spec.Executor == "" {
		return
	}

	ev.Stderr = s.lastErrorOutput(spec)
	if hasUser && spec.Image == nil { // an image has the socket mounted
		ev.SocketError = s.executors.whyUnreachable(uid)
	}
}

// lastErrorOutput returns the end of an executor's stderr as one printable line.
func (s *Slave) lastErrorOutput(spec *isolation.Spec) string {
	f, info, err := s.files.OpenRegular(path.Join("/frameworks", string(spec.Framework), "executors", string(spec.Executor), "stderr"))
	if err != nil {
		return ""
	}
	defer f.Close()

	tail := make([]byte, duty.MaxText)
	n, _ := f.ReadAt(tail, max(0, info.Size()-duty.MaxText))
	return duty.SanitizeText(strings.Join(strings.Fields(string(tail[:n])), " "))
}

// whyUnreachable says why a user cannot reach the socket, or returns "".
func (x *executorServer) whyUnreachable(uid int) string {
	user, err := privilege.Lookup(strconv.Itoa(uid))
	if err != nil || x.dir == "" {
		return ""
	}
	closed := closedDirs(user, x.dir)
	if len(closed) == 0 {
		return ""
	}
	return fmt.Sprintf("user %s cannot reach the slave's socket without: chmod o+x %s", user.Name, shellword.Join(closed...))
}
