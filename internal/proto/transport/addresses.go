package transport

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/internal/auth/ca"
	"github.com/meros-project/meros/internal/core/message"
)

const (
	askTimeout  = time.Second            // for the answer to a Watch, before another master is asked
	freshFor    = 200 * time.Millisecond // an answer as old as this still counts as new
	lostFor     = 2 * time.Second        // a master that knows no leader for so long is left for another, while somebody waits
	firstPause  = 20 * time.Millisecond
	longPause   = 100 * time.Millisecond
	longestTime = time.Second // between two tries, once all masters have failed again and again
	shortStay   = time.Second // with a master that leads itself, before another is watched; at random, because many are told at once
	longStay    = 5 * time.Second
	checkLeader = 500 * time.Millisecond // between two questions during that stay
)

// An AddressDetector finds the leader by asking masters whose addresses are known: it keeps a watch open on one of them and goes on to the
// next when that one fails, hangs, or does not know the leader either. It leaves the leader itself, too: one that hangs does not say who leads
// in its place, while the others tell at once.
type AddressDetector struct {
	masters func() []string
	hearsay bool // the addresses are no better than those who say that they are masters
	dialer  Dialer
	pool    *Pool
	logger  *slog.Logger
	ctx     context.Context
	stop    context.CancelFunc
	wg      sync.WaitGroup
	poke    chan struct{} // somebody wants to know
	vain    int           // of run: how often in a row the leader was left and none of the others told who leads

	mu      sync.Mutex
	started bool
	closed  bool
	leader  election.Peer // the zero Peer while it is not known
	told    time.Time     // when a master last said so
	waiting int           // calls of Detect that wait for a leader while none is known
	cluster string        // whose masters are listened to; empty for any
	foreign string        // the address of a master of another cluster that was passed over last
	changed chan struct{} // closed at each answer

	routes map[string]route // by advertised address; guarded by mu
}

var _ election.Detector = (*AddressDetector)(nil)

// Addresses makes a detector out of the masters' addresses, host:port; one of them is enough, all are better. It asks nothing before the first
// Detect. A nil logger logs nothing. Close it when done.
func Addresses(masters []string, d Dialer, logger *slog.Logger) *AddressDetector {
	masters = slices.Clone(masters)
	if id := ca.Of(d.TLS); id.BuiltIn() { // the authority's state names the present masters
		id.AddContacts(masters)
		return newDetector(func() []string { return ca.Union(masters, id.Masters()) }, d, logger)
	}
	return newDetector(func() []string { return masters }, d, logger)
}

// Leaders makes the detector of a slave or framework that was given another one, or none but the addresses of masters. It returns nil if the given one is
// to be believed. The masters that hearsay names are asked; see Belong.
func Leaders(given election.Detector, masters []string, d Dialer, logger *slog.Logger) *AddressDetector {
	if given == nil {
		return Addresses(masters, d, logger)
	}
	h, ok := given.(election.Hearsay)
	if !ok {
		return nil
	}
	a := newDetector(h.Masters, d, logger)
	a.hearsay = true
	return a
}

func newDetector(masters func() []string, d Dialer, logger *slog.Logger) *AddressDetector {
	if logger == nil {
		logger = slog.New(slog.DiscardHandler)
	}
	ctx, cancel := context.WithCancel(context.Background())
	a := &AddressDetector{
		masters: masters, dialer: d, pool: NewPool(d), logger: logger, ctx: ctx, stop: cancel,
		poke: make(chan struct{}, 1), changed: make(chan struct{}),
	}
	a.pool.detector = a
	return a
}

// Pool returns the detector's connections, which close with it.
func (a *AddressDetector) Pool() *Pool { return a.pool }

// Detect returns the leader as soon as it differs from previous. With the zero Peer it returns who leads by an answer not older than a
// moment: call it so after a failed or lost connection, with a pause, because masters notice a leader's death later than its peers do. While
// nobody leads it waits. It returns net.ErrClosed after Close.
func (a *AddressDetector) Detect(ctx context.Context, previous election.Peer) (election.Peer, error) {
	if !a.hearsay && len(a.masters()) == 0 {
		return election.Peer{}, errors.New("transport: no addresses of masters")
	}
	asked := time.Now()
	a.mu.Lock()
	defer a.mu.Unlock()
	if !a.started && !a.closed {
		a.started = true
		a.wg.Go(a.run)
	}
	for {
		switch {
		case a.closed:
			return election.Peer{}, net.ErrClosed
		case a.leader == (election.Peer{}) || a.leader == previous:
		case previous != (election.Peer{}) || !a.told.Before(asked.Add(-freshFor)):
			return a.leader, nil
		}
		changed := a.changed
		urgent := a.leader == (election.Peer{}) || previous == (election.Peer{})
		if urgent {
			a.waiting++
			select {
			case a.poke <- struct{}{}:
			default:
			}
		}
		a.mu.Unlock()
		var err error
		select {
		case <-changed:
		case <-ctx.Done():
			err = ctx.Err()
		}
		a.mu.Lock()
		if urgent {
			a.waiting--
		}
		if err != nil {
			return election.Peer{}, err
		}
	}
}

// Addresses returns the masters that the detector asks. The caller must not change them.
func (a *AddressDetector) Addresses() []string { return a.masters() }

// Belong says of which cluster the one who asks is. Two clusters of one name can meet in one gossip: masters of the other are passed over from now
// on. Addresses that somebody has listed are another matter: that they are of two clusters is for the one who connects to say.
func (a *AddressDetector) Belong(cluster string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.hearsay {
		a.cluster = cluster
	}
}

// Close ends the watch and every Detect, and returns when its goroutines have ended.
func (a *AddressDetector) Close() error {
	a.mu.Lock()
	if !a.closed {
		a.closed = true
		a.signal()
	}
	a.mu.Unlock()
	a.stop()
	a.wg.Wait()
	a.pool.Close()
	return nil
}

func (a *AddressDetector) signal() {
	close(a.changed)
	a.changed = make(chan struct{})
}

// learn takes in what the master at addr says, unless it is of another cluster.
func (a *AddressDetector) learn(addr, cluster string, l *message.Leader) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.cluster != "" && cluster != "" && cluster != a.cluster {
		if a.foreign != addr {
			a.foreign = addr
			a.logger.Warn("ignoring a master of another cluster", "master", addr, "cluster", cluster, "own", a.cluster)
		}
		return fmt.Errorf("it belongs to cluster %.60q", cluster)
	}
	a.leader = election.Peer{}
	if l.Known && l.Address != "" {
		a.leader = election.Peer{ID: l.ID, Address: l.Address}
	}
	a.told = time.Now()
	if !a.closed {
		a.signal()
	}
	return nil
}

// forget makes the leader unknown: the master that told of it is lost.
func (a *AddressDetector) forget() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.leader = election.Peer{}
}

// somebodyWaits reports whether a Detect waits and the master that is watched has known no leader for too long, or has known one for long
// enough to be asked again.
func (a *AddressDetector) somebodyWaits() (lost, stale bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	known, age := a.leader != election.Peer{}, time.Since(a.told)
	return a.waiting > 0 && !known && age >= lostFor, a.waiting > 0 && known && age > freshFor
}

// run watches one master after the other, from a random one on.
func (a *AddressDetector) run() {
	next, failures := rand.IntN(1<<16), 0
	search := &search{detector: a}
	defer search.abandon()
	var trouble Complaint
	var reasons []string // of those that failed in this round
	for a.ctx.Err() == nil {
		masters := a.masters()
		var addr string
		answered, err := false, errNobody
		if len(masters) > 0 {
			c := search.ask(masters[next%len(masters)])
			next++
			addr, err = c.addr, c.err
			if err == nil {
				answered, err = a.watch(c.watch, search.abandon)
			}
		}
		a.forget()
		if a.ctx.Err() != nil {
			return
		}
		a.logger.Debug("master did not name a leader", "address", addr, "error", err)
		if answered {
			failures, reasons = 0, nil
			trouble.Over()
		} else {
			failures++
			reasons = append(reasons, a.reason(addr, err))
		}
		if len(reasons) > 0 && len(reasons) >= len(masters) {
			slices.Sort(reasons)
			trouble.Failed(a.logger, "no master reports a leader", strings.Join(reasons, "; "))
			reasons = nil
		}
		if err == errLate { // that was pause enough, and the answer may come at any moment
			continue
		}
		rounds := min(failures/max(len(masters), 1), 6)
		longest := min(longPause<<rounds, longestTime)
		pause := time.NewTimer(firstPause + rand.N(longest-firstPause))
		select {
		case <-pause.C:
		case <-a.ctx.Done():
			pause.Stop()
		}
	}
}

// reason says in a few words why a master does not answer.
func (a *AddressDetector) reason(addr string, err error) string {
	if addr == "" {
		return err.Error()
	}
	if failed, ok := err.(dialError); ok { // it would repeat the address
		err = failed.cause
	}
	why := addr + ": " + err.Error()
	switch {
	case !errors.Is(err, io.EOF) && !errors.Is(err, syscall.ECONNRESET):
	case a.dialer.TLS == nil:
		why += " (it closed the plain-text connection: perhaps it requires TLS)"
	default:
		why += " (it closed the TLS connection: perhaps it speaks plain text)"
	}
	return why
}

var (
	errNobody = errors.New("no master has been discovered")
	errLeads  = errors.New("it is the leader; watching a follower instead")
)

// watch listens to one master until it fails, or until another should be asked. It calls found whenever
// the master names a leader, and answered says that it has.
func (a *AddressDetector) watch(w *watch, found func()) (answered bool, err error) {
	defer w.release()
	timer := time.NewTimer(askTimeout)
	defer timer.Stop()
	var asked time.Time // zero unless an answer is due
	timeout := askTimeout
	ask := func() {
		asked = time.Now()
		timer.Reset(timeout)
		w.askAgain()
	}
	said := watchStatus{changed: make(chan struct{})}
	close(said.changed)        // the first answer is there
	var leave <-chan time.Time // set while it leads
	for {
		select {
		case <-a.ctx.Done():
			return answered, a.ctx.Err()
		case <-said.changed:
			before := said
			said = w.status()
			if said.err != nil {
				return answered, said.err
			}
			repeated := before.leader != nil && *before.leader == *said.leader && before.reign == said.reign
			if repeated && asked.IsZero() { // answers to a slave's reports must not restart the timer
				continue
			}
			if err := a.learn(w.addr, string(said.cluster), said.leader); err != nil {
				return answered, err
			}

			roundTrip := said.roundTrip
			if !asked.IsZero() {
				roundTrip = max(roundTrip, time.Since(asked))
				asked = time.Time{}
			}
			delay := PollDelay(a.pool.Spread())
			timeout = answerTimeout(roundTrip) + delay
			known, leads := said.leader.Known, said.reign > 0
			if known {
				answered = true
				found()
			}
			if leads && a.vain == 0 && len(a.masters()) > 1 {
				timer.Reset(checkLeader + a.pool.Spread())
			} else {
				timer.Reset(lostFor + delay)
			}
			switch {
			case leads && leave == nil:
				leave = time.After((shortStay + rand.N(longStay-shortStay)) << min(a.vain, 6))
			case !leads:
				leave = nil
				if known {
					a.vain = 0
				}
			}
		case <-leave:
			if len(a.masters()) > 1 && !a.pool.DefersStandbys() {
				a.vain++
				return answered, errLeads
			}
			leave = time.After(longStay)
		case <-a.poke:
			if _, stale := a.somebodyWaits(); stale && asked.IsZero() {
				ask()
			}
		case <-timer.C:
			lost, _ := a.somebodyWaits()
			switch {
			case !asked.IsZero():
				return answered, fmt.Errorf("no answer in %s", timeout.Round(time.Millisecond))
			case lost:
				return false, errors.New("it knows no leader")
			case leave != nil && a.vain == 0 && len(a.masters()) > 1: // if it hangs, only the others know its successor
				ask()
			default:
				timer.Reset(lostFor)
			}
		}
	}
}
