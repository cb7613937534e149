//go:build unix

package supervisor

import (
	"math"
	"net"
	"os"
	"sync"

	"golang.org/x/sys/unix"
)

// A handover passes containers' sockets to a supervisor, and keeps them open until it has confirmed
// them with one byte. macOS may shut down a socket whose only reference is in a message in transit.
type handover struct {
	mu          sync.Mutex
	unconfirmed [][]*os.File // by message, oldest first
}

// send takes over the files, also if it fails.
func (h *handover) send(control *net.UnixConn, conn, listener *os.File) error {
	h.mu.Lock()
	defer h.mu.Unlock()

	rights := unix.UnixRights(int(conn.Fd()), int(listener.Fd()))
	if _, _, err := control.WriteMsgUnix([]byte{0}, rights, nil); err != nil {
		closeFiles(conn, listener)
		return err
	}
	h.unconfirmed = append(h.unconfirmed, []*os.File{conn, listener})
	return nil
}

// readConfirmations returns at the end of control. It has then closed control and all files, so that
// the containers see the end of a dead supervisor.
func (h *handover) readConfirmations(control *net.UnixConn) {
	confirmations := make([]byte, maxContainers)
	for {
		n, err := control.Read(confirmations)
		if err != nil {
			break
		}
		h.closeOldest(n)
	}

	_ = control.Close() // first, so that no further send succeeds
	h.closeOldest(math.MaxInt)
}

func (h *handover) closeOldest(messages int) {
	h.mu.Lock()
	defer h.mu.Unlock()

	messages = min(messages, len(h.unconfirmed))
	for _, files := range h.unconfirmed[:messages] {
		closeFiles(files...)
	}
	h.unconfirmed = h.unconfirmed[messages:]
}
