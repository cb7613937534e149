package services

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"
	"sync"
	"syscall"
	"time"
)

// Outlier detection. The kernel records the backends that were sent a SYN, and those that answered
// one. A backend that is only in the first set is probed, and ejected while the probes fail. So
// backends that work, or that no client of this slave uses, cost no traffic.
const (
	watchEvery  = 250 * time.Millisecond
	triedFor    = 3 * watchEvery        // how long the kernel remembers a SYN
	answeredFor = triedFor + watchEvery // longer, so that no answered SYN looks unanswered
	// probeTimeout allows for one lost SYN, which is repeated after a second.
	probeTimeout = 1200 * time.Millisecond
	probeEvery   = time.Second
	maxProbed    = 1024 // backends at once
)

// ejectOutliers removes the ejected backends from the rules, and records which may be probed.
func (s *Server) ejectOutliers(r ruleset) (ejected map[netip.AddrPort]bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.backends, ejected = map[netip.AddrPort]bool{}, map[netip.AddrPort]bool{}
	for f, all := range r.backends {
		if f.udp {
			continue
		}
		for _, a := range all {
			s.backends[a] = true
			if s.probed[a] {
				ejected[a] = true
			}
		}
		r.backends[f] = s.answering(all)
	}
	return ejected
}

// answering returns the backends that are not ejected, or all if none would be left: the fault may
// be this host's. The caller holds s.mu.
func (s *Server) answering(all []netip.AddrPort) []netip.AddrPort {
	if rest := slices.DeleteFunc(slices.Clone(all), func(a netip.AddrPort) bool { return s.probed[a] }); len(rest) > 0 {
		return rest
	}
	return all
}

// suspect has a backend probed. It does not block.
func (s *Server) suspect(a netip.AddrPort) {
	select {
	case s.suspects <- a:
	default:
	}
}

// watchBackends probes the backends that leave connections unanswered.
func (s *Server) watchBackends(ctx context.Context, wg *sync.WaitGroup) {
	tick := time.NewTicker(watchEvery)
	defer tick.Stop()
	for warned := false; ; {
		var suspects []netip.AddrPort
		select {
		case <-ctx.Done():
			return
		case a := <-s.suspects:
			suspects = append(suspects, a)
		case <-tick.C:
			var err error
			if suspects, err = s.unanswered(s.layout.table); err != nil && !warned {
				warned = true
				s.cfg.Logger.Warn("failed to read which instances answer; dead ones may get connections until a master removes them", "err", err)
			}
		}
		s.mu.Lock()
		for _, a := range suspects {
			if _, has := s.probed[a]; !has && s.backends[a] && len(s.probed) < maxProbed {
				s.probed[a] = false
				wg.Go(func() { s.probe(ctx, a) })
			}
		}
		s.mu.Unlock()
	}
}

// probe connects to a backend until it answers or is no backend any more.
func (s *Server) probe(ctx context.Context, a netip.AddrPort) {
	for {
		next := time.After(probeEvery)
		err := s.connect(ctx, a)
		if ctx.Err() != nil {
			return
		}
		s.mu.Lock()
		was, ejected := s.probed[a], isSilence(err) && s.backends[a]
		if ejected {
			s.probed[a] = true
		} else {
			delete(s.probed, a)
		}
		s.mu.Unlock()
		if ejected != was {
			s.wakeUp()
			if ejected {
				s.cfg.Logger.Warn("an instance does not answer; new connections go to the others", "address", a, "err", err)
			} else if err == nil {
				s.cfg.Logger.Info("an instance answers again", "address", a)
			}
		}
		if !ejected {
			return
		}
		select {
		case <-next:
		case <-ctx.Done():
			return
		}
	}
}

func connect(ctx context.Context, a netip.AddrPort) error {
	conn, err := (&net.Dialer{Timeout: probeTimeout}).DialContext(ctx, "tcp4", a.String())
	if err != nil {
		return err
	}
	return conn.Close()
}

// isSilence tells a backend's failure from one of this process, such as too many open files.
func isSilence(err error) bool {
	var failure net.Error
	return errors.As(err, &failure) && failure.Timeout() ||
		errors.Is(err, syscall.ECONNREFUSED) || errors.Is(err, syscall.EHOSTUNREACH) || errors.Is(err, syscall.ENETUNREACH)
}
