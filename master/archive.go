package master

import (
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"time"

	"github.com/meros-project/meros/internal/api/fileserver"
	"github.com/meros-project/meros/internal/storage/history"
	"github.com/meros-project/meros/master/internal/filecopies"
	"github.com/meros-project/meros/offer"
)

const (
	// keepTimeout bounds keepHistory, and keepOutputFor its copying of output. A reclaimed machine
	// has about 40 s left by then.
	keepTimeout, keepOutputFor = time.Minute, 25 * time.Second
	// maxKeeping bounds the slaves that are copied at once, and with that the memory.
	maxKeeping = 16
)

// archiveState is the archive of removed slaves during one epoch.
type archiveState struct {
	*history.Archive
	keeping chan struct{}
	added   chan struct{}
}

// leadArchive reads the archive and expires its slaves until ctx ends. It is in the file store. Several
// masters without one, or that have no copies of files yet, keep the records alone, on the disk of the
// master that leads at the time.
func (ep *epoch) leadArchive(ctx context.Context, files fileserver.Config) {
	m := ep.m
	if m.cfg.Files == nil && m.cfg.LocalFiles == "" {
		return
	}
	a := &archiveState{keeping: make(chan struct{}, maxKeeping), added: make(chan struct{}, 1),
		Archive: &history.Archive{Store: files.Store, Prefix: string(ep.cluster) + "/" + filecopies.ArchiveDir, Limit: max(files.Limit/10, 64<<20)}}
	a.Room = func(ctx context.Context) int64 {
		switch {
		case m.cfg.Files != nil:
			return math.MaxInt64
		case m.checkFiles(ctx) != nil, !m.hasCopiesLevel() && len(m.peerReports()) > 0:
			return 0
		}
		_ = os.MkdirAll(files.Disk, 0o700) // or its disk would be unknown
		return fileserver.Free(files.Disk)
	}
	m.files.archive.Store(a)
	m.wg.Go(func() {
		for {
			wait := time.Hour
			asOf := ep.running.cutoff(history.ArchiveAge).Add(history.ArchiveAge) // earlier than now after an absence
			if m.items.Current().OnHold() {
				asOf = time.Time{} // nothing is that old
			}
			if err := a.Tidy(ctx, asOf); err != nil && ctx.Err() == nil {
				ep.log.Warn("failed to read or expire the history of removed slaves; will retry", "err", err)
				wait = time.Minute
			}
			select {
			case <-ctx.Done():
				return
			case <-a.added:
			case <-time.After(wait):
			}
		}
	})
}

// keepHistory copies the records and the output of a slave that is about to be removed.
func (m *Master) keepHistory(ctx context.Context, slave offer.SlaveID) error {
	ep := m.current.Load()
	if ep == nil {
		return m.notLeading()
	}
	a := m.files.archive.Load()
	if a == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, keepTimeout)
	defer cancel()
	select {
	case a.keeping <- struct{}{}:
		defer func() { <-a.keeping }()
	case <-ctx.Done():
		return fmt.Errorf("wait for the copies of other slaves: %w", ctx.Err())
	}
	c := ep.slaveConns()[slave]
	if c == nil || c.history.Load() == nil {
		return errors.New("the slave is not connected, or keeps no history")
	}
	deadline, _ := ctx.Deadline()
	err := a.Keep(ctx, history.Peer{Slave: slave, Link: c.history.Load()}, time.Now().Add(min(keepOutputFor, time.Until(deadline)/2)))
	select {
	case a.added <- struct{}{}:
	default:
	}
	return err
}

// keptOutput returns what the archive has of a task's stream; see history.Archive.Output.
func (m *Master) keptOutput(ctx context.Context, task history.Key, stream string) (data []byte, cut bool, err error) {
	if m.current.Load() == nil {
		return nil, false, m.notLeading()
	}
	if a := m.files.archive.Load(); a != nil {
		return a.Output(ctx, task, stream)
	}
	return nil, false, history.ErrNotKept
}
