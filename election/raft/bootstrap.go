package raft

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/internal/integrity"
)

// ErrMetOthers is returned by Run when masters with Config.Meet disagree on the members of a new
// cluster. Too many masters were started, or one has an old data directory. Empty all the
// directories, and start exactly the expected number.
var ErrMetOthers = errors.New("raft: the masters of a new cluster do not agree on their peers")

const (
	meetingFile  = "meeting"
	meetingPause = 100 * time.Millisecond
	meetingProbe = 2 * time.Second
	meetingQuiet = 10 * time.Second // the others may have this long to start, before a line says that they are waited for
)

// A meeting is the list of masters that this one has promised itself to, on its disk, and to no other list ever. A cluster is formed when all
// of a list have promised, and any two lists of masters that were told to expect the same number, of fewer than twice as many masters, have one in
// common: so there can be only one cluster. A majority would not do: two lists of three may have one master in common, or none of their two.
type meeting struct {
	peers  []election.Peer
	hash   string
	formed atomic.Bool // all have promised, and this master knows
}

func newMeeting(peers []election.Peer) *meeting {
	peers = slices.Clone(peers)
	slices.SortFunc(peers, func(a, b election.Peer) int { return strings.Compare(a.ID, b.ID) })
	sum := sha256.New()
	for _, p := range peers {
		fmt.Fprintf(sum, "%q %q\n", p.ID, p.Address)
	}
	return &meeting{peers: peers, hash: hex.EncodeToString(sum.Sum(nil)[:8])}
}

// promised is the meeting that the folder holds; nil if it holds none.
func promised(dir string) (*meeting, error) {
	path := filepath.Join(dir, meetingFile)
	var peers []election.Peer
	_, err := integrity.ReadJSON(path, &peers)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("raft: %w", err)
	}
	if peers, err = bootstrapPeers(peers); err != nil {
		return nil, fmt.Errorf("raft: %w", integrity.Damaged(path, "%v", err))
	}
	return newMeeting(peers), nil
}

// promise writes a list down, before anybody is told.
func promise(dir string, peers []election.Peer) (*meeting, error) {
	m := newMeeting(peers)
	b, err := integrity.MarshalJSON(m.peers)
	if err == nil {
		err = os.MkdirAll(dir, 0o700)
	}
	if err == nil {
		err = election.WriteFileDurably(filepath.Join(dir, meetingFile), b)
	}
	if err != nil {
		return nil, fmt.Errorf("raft: promise: %w", err)
	}
	return m, nil
}

// meet waits until all others of the list have promised it, or one of them knows that all have.
func (e *Elector) meet(ctx context.Context, g *gate, m *meeting) error {
	if e.env.Dial == nil {
		return errors.New("raft: Env.Dial is nil, so this master cannot reach its peers")
	}
	missing := slices.DeleteFunc(slices.Clone(m.peers), func(p election.Peer) bool { return p.ID == e.nodeID })
	e.log.Info("checking that the other masters have the same bootstrap peers", "others", missing)
	warn := time.Now().Add(meetingQuiet)
	for {
		answers := make([]hello, len(missing))
		var wg sync.WaitGroup
		for i, p := range missing {
			wg.Go(func() {
				ctx, cancel := context.WithTimeout(ctx, meetingProbe)
				defer cancel()
				answers[i], _ = probe(ctx, e.env.Dial, p.Address, g.self)
			})
		}
		wg.Wait()
		var still []election.Peer
		for i, p := range missing {
			switch other := answers[i]; {
			case other.Node != p.ID || other.Cluster != e.cfg.Cluster || other.Meeting == "":
				still = append(still, p)
			case other.Meeting != m.hash:
				return fmt.Errorf("%w: %s at %s has other peers than this master, which has %v", ErrMetOthers, p.ID, p.Address, m.peers)
			case other.Formed:
				return nil
			}
		}
		if missing = still; len(missing) == 0 {
			return nil
		}
		if now := time.Now(); now.After(warn) {
			e.log.Warn("cannot bootstrap the cluster until these masters confirm their peers; check that they are running", "waiting_for", missing)
			warn = now.Add(6 * meetingQuiet)
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(meetingPause):
		}
	}
}
