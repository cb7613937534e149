package zookeeper

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"time"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/internal/base/goexit"
	"github.com/meros-project/meros/internal/base/zkaddress"
)

// DetectorConfig says where the leader's record is. Only Address is required.
type DetectorConfig struct {
	// Address is the path of the cluster, as in Config. Credentials are not needed to find the leader. Required.
	Address string
	// SessionTimeout is how long a server may be silent before another is tried. Defaults to 10 s.
	SessionTimeout time.Duration
	// Dial opens connections to servers. Defaults to TCP.
	Dial func(ctx context.Context, address string) (net.Conn, error)
	// TLS is as in Config. Defaults to plain text.
	TLS *tls.Config
	// Logger defaults to none.
	Logger *slog.Logger
}

// A Detector finds the leader by its record on the ensemble. It implements election.Detector.
type Detector struct {
	cfg     DetectorConfig
	address zkaddress.Address
	ctx     context.Context
	cancel  context.CancelFunc
	wg      sync.WaitGroup
	exit    goexit.First // of the host's dialer

	mu      sync.Mutex
	started bool
	closed  bool
	leader  election.Peer
	err     error         // why there is none to be known
	changed chan struct{} // closed at each change of the two
	session *session      // the present one, or the one before
}

var _ election.Detector = (*Detector)(nil)

// NewDetector returns a detector, or an error that names the field of cfg that is wrong. It asks nothing before the first Detect. Close it
// when done.
func NewDetector(cfg DetectorConfig) (*Detector, error) {
	address, err := zkaddress.Parse(cfg.Address)
	if err != nil {
		return nil, err
	}
	cfg.SessionTimeout = cmp.Or(cfg.SessionTimeout, 10*time.Second)
	if cfg.SessionTimeout < minSession || cfg.SessionTimeout > maxSession {
		return nil, fmt.Errorf("zookeeper: DetectorConfig.SessionTimeout is %v, allowed is %v to %v", cfg.SessionTimeout, minSession, maxSession)
	}
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	ctx, cancel := context.WithCancel(context.Background())
	return &Detector{cfg: cfg, address: address, ctx: ctx, cancel: cancel, changed: make(chan struct{})}, nil
}

// Detect returns the leader as soon as it differs from previous. While the ensemble is unreachable,
// the last known leader stands. It returns net.ErrClosed after Close, and the ensemble's error if
// the record may not be read. When ctx ends, the error includes why no server was reached.
func (d *Detector) Detect(ctx context.Context, previous election.Peer) (election.Peer, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if !d.started && !d.closed {
		d.started = true
		d.wg.Go(d.run)
	}
	for {
		switch {
		case d.closed:
			return election.Peer{}, net.ErrClosed
		case d.exit.Err() != nil:
			return election.Peer{}, d.exit.Err()
		case d.leader != election.Peer{} && d.leader != previous:
			return d.leader, nil
		case d.err != nil:
			return election.Peer{}, d.err
		}
		changed := d.changed
		d.mu.Unlock()
		var err error
		select {
		case <-changed:
		case <-ctx.Done():
			err = ctx.Err()
		}
		d.mu.Lock()
		if err != nil {
			if why := d.session.trouble(); why != nil {
				err = &unreachedError{err, why}
			} else if d.leader == (election.Peer{}) {
				err = fmt.Errorf("%w: found no leader's record under %s in ZooKeeper", err, d.address.Path)
			}
			return election.Peer{}, err
		}
	}
}

// An unreachedError is a context's error, with the reason why no server was reached until then.
type unreachedError struct{ ended, why error }

func (e *unreachedError) Error() string   { return e.ended.Error() + ": " + e.why.Error() }
func (e *unreachedError) Unwrap() []error { return []error{e.ended, e.why} }

// Unreached gives the reason to master/client, which does not link this package.
func (e *unreachedError) Unreached() error { return e.why }

// Close ends every Detect, and returns when its goroutines have ended.
func (d *Detector) Close() error {
	d.mu.Lock()
	if !d.closed {
		d.closed = true
		d.signal()
	}
	d.mu.Unlock()
	d.cancel()
	d.wg.Wait()
	return nil
}

func (d *Detector) signal() {
	close(d.changed)
	d.changed = make(chan struct{})
}

func (d *Detector) learn(p election.Peer, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if (p != d.leader || err != nil || d.err != nil) && !d.closed {
		d.leader, d.err = p, err
		d.signal()
	}
}

func (d *Detector) run() {
	var warned time.Time
	for d.ctx.Err() == nil {
		if err := d.live(); err != nil && !errors.Is(err, errSession) && d.ctx.Err() == nil {
			if time.Since(warned) >= nextSilence {
				warned = time.Now()
				d.cfg.Logger.Warn("failed to find the leader", "err", err)
			}
			d.learn(election.Peer{}, err)
		}
		select {
		case <-d.ctx.Done():
		case <-time.After(sessionPause):
		}
	}
}

// live is one session.
func (d *Detector) live() error {
	dial := goexit.GuardDial(d.cfg.Dial, func(exit error) {
		d.exit.Record(exit)
		d.learn(election.Peer{}, exit) // it wakes Detect
	})
	s, err := openSession(d.address, d.cfg.SessionTimeout, dial, d.cfg.TLS, d.cfg.Logger)
	if err != nil {
		return err
	}
	defer s.close()
	d.mu.Lock()
	d.session = s
	d.mu.Unlock()
	stop := context.AfterFunc(d.ctx, s.close)
	defer stop()
	if err := s.wait(d.ctx); err != nil {
		return err
	}
	d.wg.Go(func() { d.closeWhenSilent(s) })
	if err := s.authenticate(); err != nil {
		return s.explain(d.address.Path, err)
	}
	for {
		p, _, changed, err := s.leaderRecord()
		if err != nil {
			return s.explain(d.address.Path, err)
		}
		d.learn(p, nil)
		select {
		case <-s.ended:
			return errSession
		case <-changed:
		}
	}
}

// closeWhenSilent gives up a session that no server has answered for a whole timeout. A rebuilt
// ensemble hangs up on a session that has seen a higher zxid, and never says that it has expired.
func (d *Detector) closeWhenSilent(s *session) {
	for {
		lease := s.lease.Load() // each answer extends it
		select {
		case <-s.ended:
			return
		case <-time.After(max(d.cfg.SessionTimeout, s.timeout())):
		}
		if s.lease.Load() == lease {
			s.close()
			return
		}
	}
}
