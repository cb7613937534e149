package zookeeper

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"

	"github.com/go-zookeeper/zk"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/internal/base/goexit"
	"github.com/meros-project/meros/internal/storage/integrity"
)

var _ election.Restorable = (*Elector)(nil)

// Seed creates a cluster at Config.Address, which must be empty or missing. Its state is snap, at
// the positive log index index. Start the masters with that address and empty directories; they are
// refused until Seed has returned nil. It may be repeated after an error, and waits for an
// unreachable ensemble until ctx ends.
func (e *Elector) Seed(ctx context.Context, index uint64, snap election.Snapshot) error {
	if index == 0 {
		return errors.New("zookeeper: seed: the index is 0, it must be positive")
	}
	seeder, err := New(e.cfg) // this one may be running
	if err != nil {
		return err
	}
	seeder.log = slog.New(slog.DiscardHandler)
	if err := seeder.withSession(ctx, func(s *session) error { return seeder.seed(s, index, snap) }); err != nil {
		return fmt.Errorf("zookeeper: seed: %w", err)
	}
	return nil
}

// HasCluster reports whether the elector's path holds a cluster. It changes nothing, and waits for
// an unreachable ensemble until ctx ends.
func (e *Elector) HasCluster(ctx context.Context) (bool, error) {
	var found bool
	err := e.withSession(ctx, func(s *session) error {
		data, _, err := s.get(e.base())
		if errors.Is(err, zk.ErrNoNode) {
			return nil
		}
		var o owner
		found = json.Unmarshal(data, &o) != nil || !o.Seeding
		return s.explain(e.base(), err)
	})
	if err != nil {
		return false, fmt.Errorf("zookeeper: look for a cluster: %w", err)
	}
	return found, nil
}

// CheckCredentials returns an error if any client of the ensemble could read and change a path that
// Seed creates. meros.Restore calls it for a cluster that uses TLS. It changes nothing, and waits for
// an unreachable ensemble until ctx ends.
func (e *Elector) CheckCredentials(ctx context.Context) error {
	return e.withSession(ctx, (*session).checkCredentials)
}

// withSession calls use with a session of its own, which ends with ctx.
func (e *Elector) withSession(ctx context.Context, use func(*session) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var exit goexit.First
	s, err := openSession(e.address, e.cfg.SessionTimeout, goexit.GuardDial(e.cfg.Dial, exit.Cancels(cancel)), e.cfg.TLS, slog.New(slog.DiscardHandler))
	if err != nil {
		return err
	}
	defer s.close()
	defer context.AfterFunc(ctx, s.close)()
	if err := s.wait(ctx); err != nil {
		return fmt.Errorf("the ensemble does not answer: %w", cmp.Or(exit.Err(), s.trouble(), err))
	}
	if err := s.authenticate(); err != nil {
		return s.explain(e.address.Path, err)
	}
	if err := s.identify(); err != nil {
		return s.explain(e.address.Path, err)
	}
	if err := use(s); err != nil {
		return cmp.Or(ctx.Err(), err)
	}
	return nil
}

func (e *Elector) seed(s *session, index uint64, snap election.Snapshot) error {
	if err := e.vacate(s); err != nil {
		return err
	}
	self := owner{Format: format, Cluster: e.cfg.Cluster, ID: newID(), Seeding: true}
	if err := e.found(s, self); err != nil {
		return s.explain(e.address.Path, err)
	}
	begun, err := json.Marshal(self)
	if err != nil {
		return err
	}
	is, stat, err := s.get(e.base())
	if err != nil {
		return s.explain(e.base(), err)
	}
	if !bytes.Equal(is, begun) {
		return fmt.Errorf("%w: another process has just begun to use %s", ErrForeign, e.address)
	}
	w := e.chunks(index, func(path string, data []byte) error {
		return s.retry(func() error { _, err := s.conn.Create(path, data, 0, s.private()); return err })
	})
	if err := w.write(snap); err != nil {
		return s.explain(e.snapshotPath(w.p.Dir), err)
	}
	// One call makes the state count and the path a cluster's.
	where, err := integrity.MarshalJSON(w.p)
	if err != nil {
		return err
	}
	self.Seeding = false
	whole, err := json.Marshal(self)
	if err != nil {
		return err
	}
	err = s.retry(func() error {
		return s.multi(&zk.SetDataRequest{Path: e.base(), Data: whole, Version: stat.Version}, &zk.SetDataRequest{Path: e.pointerPath(), Data: where, Version: -1})
	})
	if errors.Is(err, zk.ErrBadVersion) { // an earlier try, whose answer was lost?
		if is, _, getErr := s.get(e.base()); getErr == nil && bytes.Equal(is, whole) {
			return nil
		}
	}
	return s.explain(e.base(), err)
}

// vacate removes what a Seed has left that was not carried out to the end, and refuses a path that is used.
func (e *Elector) vacate(s *session) error {
	data, _, err := s.get(e.base())
	if errors.Is(err, zk.ErrNoNode) {
		return nil
	}
	if err != nil {
		return s.explain(e.base(), err)
	}
	var o owner
	if err := json.Unmarshal(data, &o); err != nil || !o.Seeding {
		return fmt.Errorf("%w: %s is not empty: it belongs to the cluster %q", ErrForeign, e.address, o.Cluster)
	}
	return s.explain(e.base(), s.removeAll(e.base()))
}

// removeAll removes a node and all below it.
func (s *session) removeAll(path string) error {
	names, err := s.children(path)
	if errors.Is(err, zk.ErrNoNode) {
		return nil
	}
	for _, name := range names {
		if err == nil {
			err = s.removeAll(path + "/" + name)
		}
	}
	if err != nil {
		return err
	}
	return s.remove(path)
}
