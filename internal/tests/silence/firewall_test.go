//go:build integration && linux

package silence

import (
	"context"
	"fmt"
	"net"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/meros-project/meros/internal/base/dial"
	"github.com/meros-project/meros/internal/base/retry"
	"github.com/meros-project/meros/internal/proto/transport/memtransport"
)

// peerHost is behind the firewall. It is in memory, like every address in virtual time.
const peerHost, peerAddress = "127.0.0.2", peerHost + ":1"

// A firewall is a network that can drop all bytes to and from peerHost. It then forgets the open
// connections for good.
type firewall struct {
	*memtransport.Network

	mu     sync.Mutex
	epoch  int // each dials from a host of its own, which its silence cuts off
	silent bool
	armed  bool
}

func hostOf(epoch int) string { return fmt.Sprint("127.0.9.", epoch+1) }

func (f *firewall) silence() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.Cut(hostOf(f.epoch), peerHost)
	f.epoch++
	f.silent = true
	f.armed = false
}

func (f *firewall) silenceAtNextUse() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.armed = true
}

func (f *firewall) isSilent() bool {
	_, silent, _ := f.state()
	return silent
}

func (f *firewall) comeBack() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.silent = false
}

func (f *firewall) state() (epoch int, silent, armed bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.epoch, f.silent, f.armed
}

// Dial tries once a second until its timeout, as the real dialer does.
func (f *firewall) Dial(ctx context.Context, address string) (net.Conn, error) {
	if !strings.HasPrefix(address, peerHost+":") {
		return f.Network.Dial(ctx, address)
	}

	ctx, cancel := context.WithTimeout(ctx, dial.Timeout)
	defer cancel()
	for {
		if epoch, silent, _ := f.state(); !silent {
			conn, err := f.From(hostOf(epoch)).Dial(ctx, address)
			if err != nil {
				return nil, err
			}
			return watchedConn{conn, f}, nil
		}
		if !retry.Sleep(ctx, time.Second) {
			return nil, &net.OpError{Op: "dial", Net: "tcp", Err: os.ErrDeadlineExceeded}
		}
	}
}

// close ends the goroutines that still wait on forgotten connections.
func (f *firewall) close() {
	last, _, _ := f.state()
	for epoch := range last + 1 {
		f.Reset(hostOf(epoch), peerHost)
	}
}

type watchedConn struct {
	net.Conn
	firewall *firewall
}

func (c watchedConn) Write(p []byte) (int, error) {
	if _, _, armed := c.firewall.state(); armed {
		c.firewall.silence()
	}
	return c.Conn.Write(p)
}
