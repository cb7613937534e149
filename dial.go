package meros

import (
	"context"
	"errors"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/meros-project/meros/internal/proto/servicedial"
	"github.com/meros-project/meros/master/client"
	"github.com/meros-project/meros/offer"
)

// Dial connects the program to a service, as task.Dial does for a function. It needs neither root nor
// service discovery, and fits http.Transport.DialContext.
//
// An address NAME.meros:PORT leads to a random available instance of the service, at its virtual
// port. Dial tries the others if that one fails, and waits for one that accepts for up to 30 s, or
// until ctx ends. The network is "tcp" or "udp". Any other address is dialled as by net.Dialer.
//
// Dial may be called before Run, and fails for services once Run has returned. A node with
// Config.NoSlave asks the masters, and so reaches only the services that it may view. The program is
// no task, so it reaches a private service only as root on a slave that filters.
func (n *Node) Dial(ctx context.Context, network, address string) (net.Conn, error) {
	return n.dialer.Dial(ctx, n.lookUpService, network, address)
}

func (n *Node) setLookup(lookup servicedial.Lookup) { n.lookup.Store(lookup) }

func (n *Node) lookUpService(ctx context.Context, t servicedial.Target) (servicedial.Answer, error) {
	lookup, _ := n.lookup.Load().(servicedial.Lookup)
	switch {
	case n.ended.Load():
		return servicedial.Answer{}, &servicedial.FinalError{Err: errors.New("the node has stopped")}
	case lookup == nil:
		return servicedial.Answer{}, errors.New("the node has not started")
	}
	return lookup(ctx, t)
}

// watchIdleTime is how long a node without a slave watches a service after its last dial.
const watchIdleTime = time.Hour

// serviceWatches follows the services that a node without a slave dials.
type serviceWatches struct {
	ctx     context.Context
	node    *Node
	running sync.WaitGroup

	mu     sync.Mutex
	byName map[string]*serviceWatch
}

// A serviceWatch has the endpoints of one name. serviceWatches.mu guards its fields.
type serviceWatch struct {
	idle      *time.Timer
	answered  chan struct{} // closed at the first list or error
	endpoints []offer.Endpoint
	err       error
}

// watchDialledServices serves the lookups of a node without a slave, until ctx ends.
func watchDialledServices(ctx context.Context, n *Node) error {
	all := &serviceWatches{ctx: ctx, node: n, byName: map[string]*serviceWatch{}}
	n.setLookup(all.lookup)
	<-ctx.Done()

	all.mu.Lock()
	all.byName = nil // no further watch starts
	all.mu.Unlock()
	all.running.Wait()
	return nil
}

func (all *serviceWatches) lookup(ctx context.Context, t servicedial.Target) (servicedial.Answer, error) {
	w := all.use(t.Name)
	if w == nil {
		return servicedial.Answer{}, errors.New("the node is stopping")
	}
	select {
	case <-w.answered:
	case <-ctx.Done():
		return servicedial.Answer{}, errors.New("no master has answered")
	}

	all.mu.Lock()
	endpoints, err := w.endpoints, w.err
	all.mu.Unlock()
	if refused, ok := errors.AsType[*client.Error](err); ok && refused.Status == http.StatusForbidden {
		err = &servicedial.FinalError{Err: err}
	}
	return t.Among(endpoints), err
}

// use returns the watch of a name, which it starts if necessary. It returns nil once the node stops.
func (all *serviceWatches) use(name string) *serviceWatch {
	all.mu.Lock()
	defer all.mu.Unlock()
	if all.byName == nil {
		return nil
	}
	if w := all.byName[name]; w != nil {
		w.idle.Reset(watchIdleTime)
		return w
	}

	ctx, cancel := context.WithCancel(all.ctx)
	w := &serviceWatch{idle: time.AfterFunc(watchIdleTime, cancel), answered: make(chan struct{})}
	all.byName[name] = w
	all.running.Go(func() {
		defer cancel()
		all.watch(ctx, name, w)
	})
	return w
}

func (all *serviceWatches) watch(ctx context.Context, name string, w *serviceWatch) {
	answer := sync.OnceFunc(func() { close(w.answered) })
	defer answer()

	masters, err := NewClient(all.node)
	if err == nil {
		defer masters.Close()
		err = masters.WatchEndpoints(ctx, name, func(s client.Service) error {
			all.mu.Lock()
			defer all.mu.Unlock()
			w.endpoints = s.Endpoints
			answer()
			return nil
		})
	}

	all.mu.Lock()
	defer all.mu.Unlock()
	w.err = err
	w.idle.Stop()
	delete(all.byName, name)
}
