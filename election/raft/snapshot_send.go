package raft

import (
	"errors"
	"io"
	"time"

	hraft "github.com/hashicorp/raft"

	"github.com/meros-project/meros/internal/base/streak"
	"github.com/meros-project/meros/offer"
)

var errSnapshotRejected = errors.New("it has rejected the snapshot")

// snapshotSends remembers, by hraft.ServerID, the followers whose last snapshots did not arrive.
//
// The library allows ioTimeout for each 256 KiB of a snapshot, which includes the follower's restore,
// and a repeat starts from the first byte. So each timeout doubles the next attempt's deadline.
type snapshotSends struct {
	failures, timeouts streak.Set
}

// InstallSnapshot implements hraft.Transport.
func (t *transport) InstallSnapshot(id hraft.ServerID, target hraft.ServerAddress, args *hraft.InstallSnapshotRequest,
	resp *hraft.InstallSnapshotResponse, data io.Reader) error {
	if t.stalled.Load() {
		return errStalled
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
		sends.caughtUp(id)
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
			list = append(list, p)
		}
	}
	return list
}
