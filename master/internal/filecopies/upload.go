package filecopies

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"os"
	"slices"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/internal/api/fileserver"
	"github.com/meros-project/meros/internal/base/silence"
	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/internal/proto/files"
	"github.com/meros-project/meros/internal/storage/copyfile"
	"github.com/meros-project/meros/offer"
)

const (
	// MaxPushes bounds the copies on their way to one master, and so the connections to one that hangs.
	MaxPushes = 32
	// inMemory is the size up to which a copy is sent with its header in one write.
	inMemory = 64 << 10
)

// putCopy stores an object, if its item has that version.
func (s *Store) putCopy(ctx context.Context, key string, size int64, content io.Reader, version uint64) error {
	if err := s.checkObjects(key); err != nil {
		return err
	}
	if err := s.term.RaiseLevel(ctx); err != nil {
		return err
	}
	number, end := s.beginCopy()
	defer end()
	c, err := copyfile.New(s.term.Reign, number, key, size)
	if err != nil {
		return err
	}

	if err := s.k.write(ctx, c, content); err != nil {
		if successor := s.Successor(c.StoredSize()); fileserver.IsDiskFull(err) && successor != "" {
			return fmt.Errorf("%w (%w)", fileserver.LeaderFull(successor), err)
		}
		return describeFull(fmt.Errorf("master %s: %w", s.k.env.Address(), err))
	}
	release, err := s.spread(ctx, c)
	if err != nil {
		s.k.remove(c) // the floor clears the other masters
		return describeFull(err)
	}
	defer release()

	err = s.change(registry.ItemChange{Kind: copyKind, Key: key, Version: version, Value: []byte(c.Name)})
	if refusal, ok := errors.AsType[*offer.Refusal](err); ok && refusal.Reason == offer.ReasonLimitReached {
		return fileserver.TooManyObjects(s.k.env.MaxObjects)
	}
	return err
}

// beginCopy returns a new number. The floor stays below it until end is called.
func (s *Store) beginCopy() (number uint64, end func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	number = s.next
	s.next++
	s.inFlight[number] = true
	return number, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.inFlight, number)
	}
}

// raiseFloor lets the masters remove deleted copies, and those of failed uploads and earlier leaders.
func (s *Store) raiseFloor(context.Context) {
	s.mu.Lock()
	lowest := slices.Min(append(slices.Collect(maps.Keys(s.inFlight)), s.next))
	s.mu.Unlock()

	floor, table := copyfile.Order(s.term.Reign, lowest), s.k.env.Items()
	if !s.k.env.Enabled() || floor == floorOf(table) {
		return
	}

	// After a restore, the operator may still turn to a newer snapshot, which names newer copies.
	if !table.OnHold() && !recordOf(table).IsPaused(s.term.Reign) {
		_ = s.change(setState(floorKey, floor)) // or in the next round
	}
}

// An ack is a voter's answer to a copy.
type ack struct {
	from election.Peer
	err  error
}

// spread returns once a majority of the voters has flushed a copy that this master has. No master is
// removed until release is called. The slower voters still get the copy.
func (s *Store) spread(upload context.Context, c copyfile.Copy) (release func(), err error) {
	waiting, stopWaiting := context.WithCancel(upload)
	defer stopWaiting()
	failed, fail := context.WithCancel(context.Background())
	defer func() {
		if err != nil {
			fail()
		}
	}()

	acks := make(chan ack)
	asked, answers := map[election.Peer]bool{}, map[election.Peer]error{}
	for {
		if err := s.membership.enter(upload); err != nil {
			return nil, err
		}
		t, err := s.tally(upload, answers)
		if err == nil && t.stored >= t.needed {
			return s.membership.leave, nil
		}
		s.membership.leave()

		switch {
		case err != nil:
			return nil, err
		case t.stored+len(t.open) < t.needed:
			return nil, fmt.Errorf("fewer than %d masters can store the file: %w", t.needed, t.failure)
		}
		for _, p := range t.open {
			if asked[p] {
				continue
			}
			asked[p] = true
			s.term.Go(func() {
				select {
				case acks <- ack{p, s.push(waiting, failed, p.Address, c)}:
				case <-waiting.Done():
				}
			})
		}

		select {
		case a := <-acks:
			answers[a.from] = a.err
		case <-upload.Done():
			return nil, upload.Err()
		}
	}
}

// A tally counts answers against the present voters: a master may have answered, and then been removed.
type tally struct {
	needed, stored int
	open           []election.Peer // have not answered
	failure        error           // of one that has
}

func (s *Store) tally(ctx context.Context, answers map[election.Peer]error) (t tally, err error) {
	members, err := s.k.members(ctx)
	voters := slices.DeleteFunc(members, func(m election.Member) bool { return !m.Voter })
	t.needed = len(voters)/2 + 1
	for _, m := range voters {
		switch failure, answered := answers[m.Peer]; {
		case s.k.isSelf(m), answered && failure == nil:
			t.stored++
		case !answered:
			t.open = append(t.open, m.Peer)
		case !fileserver.IsDiskFull(t.failure): // which the operator has to mend
			t.failure = failure
		}
	}
	return t, err
}

// push returns nil once another master has flushed a copy. It gives up its place in the queue when
// waiting ends, and a transfer only when failed does.
func (s *Store) push(waiting, failed context.Context, address string, c copyfile.Copy) error {
	slots := s.pushesTo(address)
	select {
	case slots <- struct{}{}:
	default:
		if err := acquire(waiting, slots); err != nil {
			return err
		}
	}
	defer func() { <-slots }()

	ctx, cancel := silence.Limit(s.term.Context, files.Silence)
	defer cancel()
	defer context.AfterFunc(failed, cancel)()
	f, err := os.Open(s.k.path(c))
	if err != nil {
		return fmt.Errorf("read the new copy: %v", err)
	}
	defer f.Close()

	var blocks io.Reader = progressReader{f, ctx, waiting}
	if c.Size <= inMemory {
		data := make([]byte, c.StoredSize())
		if _, err := io.ReadFull(f, data); err != nil {
			return fmt.Errorf("read the new copy: %w", err)
		}
		blocks = bytes.NewReader(data)
	}
	answer, err := s.k.send(ctx, request{method: http.MethodPut, address: address, route: copyRoute,
		query: url.Values{"file": {c.FileName()}}, body: blocks, size: c.StoredSize()})
	if err == nil {
		return answer.Close()
	}

	// A master that refuses a long body may close the connection before its answer is read.
	var other status
	if c.Size > inMemory && ctx.Err() == nil && s.k.ask(ctx, address, statusRoute, &other) == nil && other.Room < c.StoredSize() {
		return fmt.Errorf("master %s: %w", address, errNoRoom)
	}
	return err
}

func (s *Store) pushesTo(address string) chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.pushes[address] == nil {
		s.pushes[address] = make(chan struct{}, MaxPushes)
	}
	return s.pushes[address]
}

// A progressReader restarts the silence limits of a transfer, and of the upload that waits for it.
type progressReader struct {
	file             *os.File
	transfer, upload context.Context
}

func (r progressReader) Read(p []byte) (int, error) {
	silence.Progress(r.transfer)
	silence.Progress(r.upload)
	return r.file.Read(p)
}
