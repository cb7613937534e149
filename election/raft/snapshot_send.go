package raft

import (
	"errors"
	"io"
	"sync"
	"time"

	hraft "github.com/hashicorp/raft"

	"github.com/meros-project/meros/internal/base/streak"
	"github.com/meros-project/meros/offer"
)

var (
	errSnapshotRejected = errors.New("it has rejected the snapshot")
	errSnapshotLoop     = errors.New("it installs the leader's snapshot again and again, and rejects the entries after it")
)

// snapshotLoopPause precedes a snapshot that the follower has installed before. The library would not wait.
const snapshotLoopPause = time.Second

// snapshotSends remembers, by hraft.ServerID, the followers whose last snapshots did not arrive.
//
// The library allows ioTimeout for each 256 KiB of a snapshot, which includes the follower's restore,
// and a repeat starts from the first byte. So each timeout doubles the next attempt's deadline.
type snapshotSends struct {
	failures, timeouts streak.Set
	installed          sync.Map // an installation, until the follower accepts a request after it
}

// An installation is a snapshot that a follower has accepted from the leader of a term.
type installation struct {
	term, index uint64
	repeated    bool
}

func (s *snapshotSends) lastInstalled(id hraft.ServerID) installation {
	value, _ := s.installed.Load(id)
	last, _ := value.(installation)
	return last
}

// loops reports whether a follower keeps installing one snapshot, as those without alignEntries can.
func (s *snapshotSends) loops(id hraft.ServerID, term uint64) bool {
	last := s.lastInstalled(id)
	return last.repeated && last.term == term
}

func (s *snapshotSends) succeeded(id hraft.ServerID, term, index uint64) {
	last := s.lastInstalled(id)
	repeated := last.term == term && last.index == index
	if repeated {
		s.failures.Record(id, errSnapshotLoop)
	} else {
		s.caughtUp(id)
	}
	s.installed.Store(id, installation{term, index, repeated})
}

// InstallSnapshot implements hraft.Transport.
func (t *transport) InstallSnapshot(id hraft.ServerID, target hraft.ServerAddress, args *hraft.InstallSnapshotRequest,
	resp *hraft.InstallSnapshotResponse, data io.Reader) error {
	if t.stalled.Load() {
		return errStalled
	}
	if t.health.snapshots.loops(id, args.Term) {
		select {
		case <-time.After(snapshotLoopPause):
		case <-t.closing:
		}
	}

	sends, began, sent := &t.health.snapshots, time.Now(), &countingReader{Reader: data}
	target = withTimeFactor(peerTarget(id, target), sends.timeouts.Factor(id))
	err := t.NetworkTransport.InstallSnapshot(id, target, args, resp, sent)
	if err == nil {
		err = t.checkTerm(resp.Term)
	}
	switch {
	case err != nil:
		*resp = hraft.InstallSnapshotResponse{}
		if sent.bytes > 0 { // otherwise the follower is unreachable, which is another problem
			sends.failed(id, err, time.Since(began))
		}
	case resp.Success:
		sends.succeeded(id, args.Term, args.LastLogIndex)
	default:
		sends.failures.Record(id, errSnapshotRejected)
	}
	return err
}

// failed takes a long attempt for a timeout, because the library's decoder hides the cause.
func (s *snapshotSends) failed(id hraft.ServerID, err error, took time.Duration) {
	s.failures.Record(id, err)
	if took >= ioTimeout {
		s.timeouts.Record(id, err)
	}
}

func (s *snapshotSends) caughtUp(id hraft.ServerID) {
	s.failures.Record(id, nil)
	s.timeouts.Record(id, nil)
	s.installed.Delete(id)
}

// problems lists those of the servers that snapshots keep failing to reach.
func (s *snapshotSends) problems(servers []hraft.Server) (list []offer.Problem) {
	for _, failures := range s.failures.Repeated() {
		for _, server := range servers {
			if server.ID != failures.Key {
				continue
			}
			p := offer.Problem{Code: "master-snapshot-failing", Severity: offer.SeverityWarning, Kind: "master",
				Subject: string(server.Address), Since: failures.Since,
				Message: "cannot catch up, because the leader's snapshot has failed to reach it " + failures.String(),
				Advice:  "Read its log, and check its disk and its link to the leader. Restart no other master meanwhile."}
			if errors.Is(failures.Err, errSnapshotLoop) {
				p.Message = "cannot catch up: " + errSnapshotLoop.Error()
				p.Advice = "Upgrade it: earlier releases have this fault. Restart no other master meanwhile."
			}
			list = append(list, p)
		}
	}
	return list
}
