package tasknet

import (
	"context"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/meros-project/meros/internal/base/procnet"
	"github.com/meros-project/meros/internal/base/retry"
	"github.com/meros-project/meros/internal/core/slavecore"
	"github.com/meros-project/meros/isolation/ports"
)

const (
	listenersEvery = time.Second
	listenersFresh = 100 * time.Millisecond // how long one look serves the checks that pass
	// holderTries is how often the holder of a socket is searched, which a fork can hide once.
	holderTries = 2
)

// listeners finds who listens on the slave's ports, for internal/core/slavecore/listeners.go.
type listeners struct {
	ports *ports.Isolator // nil if the holders are not known

	mu       sync.Mutex
	at       time.Time
	holders  map[uint64]socketHolder // by inode
	reported bool                    // the last event had sockets
}

type socketHolder struct {
	container string
	tries     int
}

// WatchListeners reports who listens until ctx ends.
func (n *Network) WatchListeners(ctx context.Context) {
	for ; ctx.Err() == nil; retry.Sleep(ctx, listenersEvery) {
		n.ReportListeners()
	}
}

// ReportListeners tells the core who listens, unless it has just done so.
func (n *Network) ReportListeners() {
	l := &n.listeners
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.ports == nil || time.Since(l.at) < listenersFresh {
		return
	}
	offered := n.env.Ports
	anyPrivate := n.discovery.filter != nil && n.discovery.filter.HasPrivate()
	sockets := slices.DeleteFunc(procnet.Listeners(), func(x procnet.Listener) bool {
		return !offered.Has(uint64(x.Address.Port())) && (x.UDP || !anyPrivate)
	})
	holders, unknown := make(map[uint64]socketHolder, len(sockets)), map[uint64]uint16{}
	for _, x := range sockets {
		h := l.holders[x.Inode]
		if h.container == "" && h.tries < holderTries {
			h.tries++
			unknown[x.Inode] = x.Address.Port()
		}
		holders[x.Inode] = h
	}
	for inode, container := range l.ports.Holders(unknown) {
		holders[inode] = socketHolder{container: container}
	}
	var ev slavecore.Listening
	for _, x := range sockets {
		one := slavecore.Listener{Port: x.Address.Port(), UDP: x.UDP, Container: holders[x.Inode].container}
		if ip := x.Address.Addr(); ip != netip.IPv4Unspecified() {
			one.IP = ip.String()
		}
		ev.Sockets = append(ev.Sockets, one)
	}
	if len(sockets) > 0 || l.reported {
		n.env.Report(ev)
	}
	l.at, l.holders, l.reported = time.Now(), holders, len(sockets) > 0
}
