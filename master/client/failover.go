package client

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/internal/base/dial"
	"github.com/meros-project/meros/internal/base/retry"
)

const (
	retryPause   = 200 * time.Millisecond
	probeTimeout = 10 * time.Second
	// leaderProbeTimeout is short because a leader that hangs is soon replaced.
	leaderProbeTimeout = 3 * time.Second
	// leaderTTL is how long the master that answered last is asked directly, without a probe.
	leaderTTL = 2 * time.Second
	// defaultStaleWait outlasts ZooKeeper's default session of 10 s, and the election after it.
	defaultStaleWait = 25 * time.Second
)

type knownLeader struct {
	endpoint
	seen time.Time
}

// final reports whether asking another master would give the same outcome.
func final(err error) bool { return err == nil || errors.As(err, new(*Error)) }

// mayPass reports whether a failure is worth retrying for Config.LeaderWait.
func (c *Client) mayPass(err error) bool {
	return errors.Is(err, ErrNoLeader) || c.cfg.AwaitRestart && errors.Is(err, syscall.ECONNREFUSED)
}

// failover tries the masters in the order in which they answer a probe, so that one that hangs
// delays nothing. It tries again while they elect a leader.
func (c *Client) failover(ctx context.Context, try func(endpoint) error) error {
	if last := c.leader.Load(); last != nil && time.Since(last.seen) < leaderTTL {
		if err := try(last.endpoint); final(err) || ctx.Err() != nil {
			return err
		}
		c.leader.Store(nil)
	}
	if c.cfg.Detector != nil {
		return c.followDetector(ctx, try)
	}

	endpoints := c.endpoints
	probe := func(ctx context.Context, e endpoint) error {
		if c.direct {
			return nil
		}
		return c.probe(ctx, e, "/health", probeTimeout)
	}
	probes, stop := probeAll(ctx, endpoints, probe)
	defer stop()
	failed, waiting := make(failures, len(endpoints)), len(endpoints)
	begun, again := time.Now(), time.NewTicker(retryPause)
	defer again.Stop()
	for {
		var ready []int
		select {
		case p := <-probes:
			waiting--
			if failed[p.index] = p.err; final(p.err) {
				ready = append(ready, p.index)
			}
		case <-again.C:
			for i, err := range failed {
				if c.mayPass(err) {
					ready = append(ready, i)
				}
			}
		}
		for _, i := range ready {
			if failed[i] = try(endpoints[i]); final(failed[i]) {
				return failed[i]
			}
		}
		if waiting > 0 || c.mayPass(failed) && time.Since(begun) < c.cfg.LeaderWait && ctx.Err() == nil {
			continue
		}
		if c.direct {
			return failed[0]
		}
		return fmt.Errorf("no master answers: %w", failed)
	}
}

// followDetector asks the Detector before each attempt. It names a dead leader until that one's
// session has expired.
func (c *Client) followDetector(ctx context.Context, try func(endpoint) error) error {
	for begun := time.Now(); ; {
		named, err := c.discover(ctx)
		if err != nil {
			return err
		}

		switch err = c.probe(ctx, named[0], "/health", probeTimeout); {
		case final(err):
			err = try(named[0])
		case !errors.As(err, new(*SecurityError)):
			err = fmt.Errorf("%w: the elected master does not answer: %w", ErrNoLeader, err)
		}
		if final(err) {
			return err
		}

		again := c.mayPass(err) && time.Since(begun) < c.staleWait
		if !again || !retry.Sleep(ctx, retryPause) {
			return fmt.Errorf("no master answers: %w", err)
		}
	}
}

// discover returns the configured masters, or the leader that the Detector names.
func (c *Client) discover(ctx context.Context) ([]endpoint, error) {
	if c.cfg.Detector == nil {
		return c.endpoints, nil
	}
	detect := func() (election.Peer, error) {
		ctx, cancel := context.WithTimeout(ctx, c.cfg.LeaderWait)
		defer cancel()
		return c.cfg.Detector.Detect(ctx, election.Peer{})
	}
	leader, err := detect()
	if errors.Is(err, context.DeadlineExceeded) && dial.AwaitLookups(ctx) { // perhaps of the detector's servers
		leader, err = detect()
	}
	if errors.Is(err, context.DeadlineExceeded) {
		var detail interface{ Unreached() error } // as from the ZooKeeper detector
		if errors.As(err, &detail) {
			return nil, fmt.Errorf("%w: the election service does not answer: %s", ErrNoLeader, detail.Unreached())
		}
		return nil, fmt.Errorf("%w: the election service does not answer, or no master leads", ErrNoLeader)
	}
	if err != nil {
		return nil, fmt.Errorf("find the leading master: %w", err)
	}
	return []endpoint{{host: leader.Address}}, nil
}

type probeResult struct {
	index int
	err   error
}

// probeAll probes the endpoints at once and delivers one result for each. Stop ends the probes.
func probeAll(ctx context.Context, endpoints []endpoint, probe func(context.Context, endpoint) error) (_ <-chan probeResult, stop func()) {
	results := make(chan probeResult, len(endpoints))
	ctx, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	for i, e := range endpoints {
		wg.Go(func() { results <- probeResult{i, probe(ctx, e)} })
	}
	return results, func() { cancel(); wg.Wait() }
}

// Ping returns nil as soon as any master answers, whether or not there is a leader. Otherwise it
// returns why none does, and permanent is true if every failure is a SecurityError or a
// rejection of the credentials.
func (c *Client) Ping(ctx context.Context) (permanent bool, err error) {
	endpoints, err := c.discover(ctx)
	if err != nil {
		return false, err
	}
	// Unlike /health, /version checks the credentials.
	probes, stop := probeAll(ctx, endpoints, func(ctx context.Context, e endpoint) error { return c.probe(ctx, e, "/version", probeTimeout) })
	defer stop()
	failed := make(failures, len(endpoints))
	for range endpoints {
		p := <-probes
		if p.err == nil {
			return false, nil
		}
		failed[p.index] = p.err
	}
	transient := slices.ContainsFunc(failed, func(err error) bool { return !final(err) && !errors.As(err, new(*SecurityError)) })
	return !transient, fmt.Errorf("no master answers: %w", failed)
}
