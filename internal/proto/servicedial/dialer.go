// Package servicedial connects to services by name, for task.Dial and Node.Dial. It needs neither DNS
// nor root.
//
// A slave only says where to connect. The caller opens the connection, so that the filter of private
// services judges the caller; a relay in the slave would pass as root.
package servicedial

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/meros-project/meros/internal/base/dial"
	"github.com/meros-project/meros/internal/base/retry"
)

const (
	// timeout is how long a dial waits for an instance that accepts it.
	timeout = 30 * time.Second
	// lookupTimeout bounds one lookup, so that a hung slave leaves time to use the last answer.
	lookupTimeout = 2 * time.Second
	// maxRemembered bounds the targets whose last answer is kept.
	maxRemembered = 1024
	// rememberFor bounds the age of such an answer. Its ports may pass to other services.
	rememberFor = 10 * time.Minute
)

// A Lookup says where a target is served now. After an error it is asked again, unless that is a
// *FinalError.
type Lookup func(ctx context.Context, t Target) (Answer, error)

// A FinalError is a failure of a Lookup that waiting does not cure.
type FinalError struct{ Err error }

// Error returns the text of Err.
func (e *FinalError) Error() string { return e.Err.Error() }

// Unwrap returns Err.
func (e *FinalError) Unwrap() error { return e.Err }

// A Dialer connects to services. Its zero value is ready, and it is safe for concurrent use.
type Dialer struct {
	mu   sync.Mutex
	last map[Target]lastAnswer // for while lookups fail, as during a restart of the slave
}

type lastAnswer struct {
	Answer
	at time.Time
}

// Dial connects to an instance of NAME.meros:PORT, and to any other address as net.Dialer does. Its
// errors are of the type *net.OpError.
func (d *Dialer) Dial(ctx context.Context, lookup Lookup, network, address string) (net.Conn, error) {
	if !isService(address) {
		return new(net.Dialer).DialContext(ctx, network, address)
	}

	t, err := parseTarget(network, address)
	var conn net.Conn
	if err == nil {
		conn, err = d.dialService(ctx, lookup, t)
	}
	if err != nil {
		return nil, &net.OpError{Op: "dial", Net: network, Addr: serviceAddr{network, address}, Err: err}
	}
	return conn, nil
}

func (d *Dialer) dialService(ctx context.Context, lookup Lookup, t Target) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	var failure error
	backoff := retry.Backoff{First: 20 * time.Millisecond, Max: 500 * time.Millisecond}
	for {
		conn, err := d.try(ctx, lookup, t)
		if err == nil || isFinal(err) {
			return conn, err
		}
		if failure == nil || ctx.Err() == nil { // an attempt that was cut short says less
			failure = err
		}
		if !backoff.Wait(ctx) {
			return nil, &gaveUp{cause: ctx.Err(), last: failure}
		}
	}
}

func (d *Dialer) try(ctx context.Context, lookup Lookup, t Target) (net.Conn, error) {
	answer, err := d.ask(ctx, lookup, t)
	if err != nil {
		return nil, err
	}
	if len(answer.Addresses) == 0 {
		return nil, errors.New(answer.Why)
	}
	return dial.First(ctx, t.network(), sample(answer.Addresses))
}

// ask falls back on the target's last addresses if the lookup fails.
func (d *Dialer) ask(ctx context.Context, lookup Lookup, t Target) (Answer, error) {
	// The caller's values stay out: its httptrace must not see the lookup's own request.
	brief, cancel := context.WithTimeout(context.Background(), lookupTimeout)
	defer cancel()
	defer context.AfterFunc(ctx, cancel)()
	answer, err := lookup(brief, t)

	d.mu.Lock()
	defer d.mu.Unlock()
	last, remembered := d.last[t]
	recent := remembered && time.Since(last.at) < rememberFor
	switch {
	case err != nil && recent && !isFinal(err):
		return last.Answer, nil
	case err != nil:
		return Answer{}, fmt.Errorf("look up the service: %w", err)
	case len(answer.Addresses) == 0:
		delete(d.last, t)
		return answer, nil
	}

	if d.last == nil || !remembered && len(d.last) == maxRemembered {
		d.last = map[Target]lastAnswer{}
	}
	d.last[t] = lastAnswer{answer, time.Now()}
	return answer, nil
}

func isFinal(err error) bool {
	_, final := errors.AsType[*FinalError](err)
	return final
}

// gaveUp is the error of a dial whose time is over, or whose caller has cancelled it.
type gaveUp struct{ cause, last error }

func (e *gaveUp) Error() string   { return fmt.Sprintf("%v: %v", e.cause, e.last) }
func (e *gaveUp) Unwrap() []error { return []error{e.cause, e.last} }
func (e *gaveUp) Timeout() bool   { return errors.Is(e.cause, context.DeadlineExceeded) }

type serviceAddr struct{ network, address string }

func (a serviceAddr) Network() string { return a.network }
func (a serviceAddr) String() string  { return a.address }
