package client

import (
	"sync"
	"sync/atomic"
	"time"
)

// pausePerReader makes the idle readers of one slave poll it at most 200 times a second in all.
const pausePerReader = 5 * time.Millisecond

// maxOutputRequests is how many requests for output are in flight to one slave.
const maxOutputRequests = 4

// maxHeldRequests is how many more may wait on one slave for output. Further readers poll, because
// each held request takes a connection, which may be one of the slave's limited tunnels.
const maxHeldRequests = 8

// An outputPacer is shared by the calls of Output that read from one slave. Hundreds of them, as
// for the copies of a command, would otherwise take the CPU that the slave needs to start tasks.
type outputPacer struct {
	readers atomic.Int64
	// requests has an element for each request in flight, and held for each that waits on the slave.
	requests, held chan struct{}
}

// pause returns how long a reader waits at the end of the output.
func (p *outputPacer) pause() time.Duration {
	return max(followPause, time.Duration(p.readers.Load())*pausePerReader)
}

// outputPacers holds a pacer for each slave that is being read.
type outputPacers struct {
	mu     sync.Mutex
	byHost map[string]*outputPacer
}

// join adds a reader of a slave, until it calls leave.
func (all *outputPacers) join(host string) (p *outputPacer, leave func()) {
	all.mu.Lock()
	defer all.mu.Unlock()
	if all.byHost == nil {
		all.byHost = map[string]*outputPacer{}
	}
	if all.byHost[host] == nil {
		all.byHost[host] = &outputPacer{requests: make(chan struct{}, maxOutputRequests), held: make(chan struct{}, maxHeldRequests)}
	}
	p = all.byHost[host]
	p.readers.Add(1)
	return p, func() {
		all.mu.Lock()
		defer all.mu.Unlock()
		if p.readers.Add(-1) == 0 {
			delete(all.byHost, host)
		}
	}
}
