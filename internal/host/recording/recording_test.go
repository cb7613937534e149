package recording

import (
	"bytes"
	"cmp"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/internal/proto/wire"
	"github.com/meros-project/meros/internal/sim"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/allocator"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// record runs a simulated cluster whose leaders are recorded, and returns the files and what the last core's books were at the end.
func record(t testing.TB, seed uint64, cfg Config) (files []string, books map[uint64]string) {
	t.Helper()
	cfg.Dir = t.TempDir()
	var recorders []*Recorder
	var cores []*mastercore.Core
	// Dates that jump are not of this world: a core that is recorded reads a clock that does not (Clock).
	report := sim.Run(sim.Config{Seed: seed, Slaves: 3, Tasks: 12, Wire: true, Faults: sim.AllFaults &^ (sim.FaultJump | sim.FaultSuspend), Witness: func(now time.Time, core *mastercore.Core) sim.Witness {
		r, err := Start(cfg, now, core)
		require.NoError(t, err)
		recorders, cores = append(recorders, r), append(cores, core)
		return r
	}})
	require.Nil(t, report.Violation)
	books = map[uint64]string{}
	for i, r := range recorders {
		r.Close("the test is over")
		books[cores[i].View().Summary().Reign] = cores[i].Describe()
	}
	files, err := Files(cfg.Dir)
	require.NoError(t, err)
	return files, books
}

// play replays a file to its end.
func play(t testing.TB, path string) (*Replay, *Reader) {
	t.Helper()
	r, err := Open(path)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, r.Close()) })
	p, err := NewReplay(r)
	require.NoError(t, err)
	for {
		if _, err = p.Step(); err != nil {
			break
		}
	}
	require.Equal(t, io.EOF, err, path)
	return p, r
}

func TestAReplayDecidesAsTheCoreDid(t *testing.T) {
	seeds := uint64(1)
	if testenv.Thorough(t) {
		seeds = 3
	}
	for seed := range seeds {
		files, books := record(t, 40+seed, Config{events: 3000, MaxFiles: 1000})
		events, last := 0, map[uint64]string{}
		for _, f := range files {
			p, r := play(t, f)
			why, cut := r.Ending()
			require.False(t, cut, why)
			require.Empty(t, r.Header.Gap)
			require.NoError(t, p.Core.Check())
			events += p.N
			last[r.Header.Reign] = p.Core.Describe()
		}
		require.Equal(t, books, last)
		require.Greater(t, len(files), len(books), "some files were rotated")
		t.Logf("%d files, %d reigns, %d events", len(files), len(books), events)
	}
}

// TestACheckpointOfManyBlocks has blocks used again, for checkpoints and events in turn.
func TestACheckpointOfManyBlocks(t *testing.T) {
	testenv.Integration(t)
	l, dir := newLoad(t, 2500), t.TempDir()
	for l.n < 60_000 {
		l.lives(false)
	}
	var err error
	l.rec, err = Start(Config{Dir: dir, events: 1000}, l.now, l.core)
	require.NoError(t, err)
	for range 3 {
		l.rec.Settled()
		l.lives(true)
	}
	l.rec.Close("over")
	files, err := Files(dir)
	require.NoError(t, err)
	require.Len(t, files, 3)
	play(t, files[0])
	p, last := play(t, files[2])
	require.Greater(t, last.Header.Checkpoint, int64(blockSize))
	require.Equal(t, l.core.Describe(), p.Core.Describe())
}

func TestFilesAreBounded(t *testing.T) {
	testenv.Integration(t) // slow
	files, _ := record(t, 50, Config{events: 2000, MaxFiles: 3})
	require.Len(t, files, 3)
	for _, f := range files {
		play(t, f)
	}
}

func TestOtherDecisionsAreNoticed(t *testing.T) {
	files, _ := record(t, 63, Config{})
	var longest string
	most := 0
	for _, f := range files {
		if p, _ := play(t, f); p.N > most {
			longest, most = f, p.N
		}
	}
	data, err := os.ReadFile(longest)
	require.NoError(t, err)
	var eventful []bool
	first, err := NewReader(bytes.NewReader(data))
	require.NoError(t, err)
	whole, err := NewReplay(first)
	require.NoError(t, err)
	for step := (Step{}); err == nil; {
		if step, err = whole.Step(); err == nil {
			eventful = append(eventful, len(step.Effects) > 0)
		}
	}
	// As a program would that decides otherwise: it forgets one event. There are some that change nothing, such as a sign of life.
	for n := 30; ; n++ {
		require.Less(t, n, len(eventful), "nothing that is forgotten is noticed")
		if !eventful[n] {
			continue
		}
		r, err := NewReader(bytes.NewReader(data))
		require.NoError(t, err)
		p, err := NewReplay(r)
		require.NoError(t, err)
		for range n {
			_, err := p.Step()
			require.NoError(t, err)
		}
		_, err = p.r.Next()
		require.NoError(t, err)
		for err == nil {
			_, err = p.Step()
		}
		if d := (*Difference)(nil); errors.As(err, &d) {
			require.Greater(t, d.Step.N, n)
			_, err = p.Step()
			require.Equal(t, io.EOF, err)
			return
		}
		require.Equal(t, io.EOF, err)
	}
}

func TestAReplayStopsAtAnyInstant(t *testing.T) {
	files, _ := record(t, 61, Config{})
	path := slices.MaxFunc(files, func(a, b string) int { return cmp.Compare(size(t, a), size(t, b)) })
	whole, _ := play(t, path)
	r, err := Open(path)
	require.NoError(t, err)
	defer func() { require.NoError(t, r.Close()) }()
	p, err := NewReplay(r)
	require.NoError(t, err)
	at := r.Header.At.Add(whole.At.Sub(r.Header.At) / 2)
	require.NoError(t, p.To(at))
	require.False(t, p.At.After(at))
	before := p.N
	require.Positive(t, before)
	step, err := p.Step()
	require.NoError(t, err)
	require.True(t, step.At.After(at))
	require.Equal(t, before+1, step.N)
	require.Equal(t, io.EOF, p.To(at.Add(1000*time.Hour)))
}

func size(t testing.TB, path string) int64 {
	info, err := os.Stat(path)
	require.NoError(t, err)
	return info.Size()
}

func TestATornTailCostsTheTailOnly(t *testing.T) {
	testenv.Integration(t) // slow
	files, _ := record(t, 62, Config{})
	path := slices.MaxFunc(files, func(a, b string) int { return cmp.Compare(size(t, a), size(t, b)) })
	data, err := os.ReadFile(path)
	require.NoError(t, err)
	whole, over := play(t, path)
	first, err := NewReader(bytes.NewReader(data))
	require.NoError(t, err)
	start := int(first.blocks.at)
	previous := whole.N
	for cut := int(over.blocks.at) - 1; cut > start; cut -= 1 + (len(data)-start)/40 {
		r, err := NewReader(bytes.NewReader(data[:cut]))
		require.NoError(t, err)
		p, err := NewReplay(r)
		require.NoError(t, err)
		for err == nil {
			_, err = p.Step()
		}
		require.Equal(t, io.EOF, err)
		_, torn := r.Ending()
		require.True(t, torn)
		require.LessOrEqual(t, p.N, previous)
		previous = p.N
	}
	for cut := 0; cut < start; cut += 1 + start/50 {
		_, err := NewReader(bytes.NewReader(data[:cut]))
		require.ErrorIs(t, err, ErrFormat)
	}
	data[start+200] ^= 1
	r, err := NewReader(bytes.NewReader(data))
	require.NoError(t, err)
	_, err = r.Next()
	require.Equal(t, io.EOF, err)
	why, torn := r.Ending()
	require.True(t, torn)
	require.Contains(t, why, "a wrong checksum")
}

func TestACheckpointOfAnotherBuildIsRefused(t *testing.T) {
	files, _ := record(t, 63, Config{})
	r, err := Open(files[0])
	require.NoError(t, err)
	defer func() { require.NoError(t, r.Close()) }()
	r.Header.Build = "another"
	require.Equal(t, programVersion(), r.Header.Version)
	r.Header.Version = "v0.0.1-older"
	_, err = NewReplay(r)
	require.ErrorIs(t, err, ErrBuild)
	for _, named := range []string{"v0.0.1-older", `"another"`, programVersion()} {
		require.ErrorContains(t, err, named)
	}
}

// newCore is a core without slaves or frameworks.
func newCore(t testing.TB, now time.Time) *mastercore.Core {
	state := registry.New()
	res := state.Apply(registry.Entry{Commands: []registry.Command{{Key: registry.Key{1}, Op: &registry.Open{Cluster: "c", Master: "m"}}}})
	require.Nil(t, res[0].Err)
	return mastercore.New(now, mastercore.Config{Registry: state.View(), Allocator: allocator.New(allocator.Config{}), Seed: 1})
}

// slowDisk takes nothing until it is let go, and fails if told to.
type slowDisk struct {
	gate chan struct{}
	mu   sync.Mutex
	fail error
	full bool
	out  []*bytes.Buffer
}

type slowFile struct {
	d *slowDisk
	b *bytes.Buffer
}

func (d *slowDisk) open(string) (file, error) {
	<-d.gate
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.fail != nil {
		return nil, d.fail
	}
	d.out = append(d.out, new(bytes.Buffer))
	return &slowFile{d, d.out[len(d.out)-1]}, nil
}

func (f *slowFile) Write(b []byte) (int, error) {
	<-f.d.gate
	f.d.mu.Lock()
	defer f.d.mu.Unlock()
	if f.d.full {
		n, _ := f.b.Write(b[:len(b)/2])
		return n, syscall.ENOSPC
	}
	return f.b.Write(b)
}

func (f *slowFile) Close() error { return nil }

// advance steps the core as the shell does, with the effects of a batch so far.
func advance(r *Recorder, now time.Time, ev mastercore.Event, out []mastercore.Effect) []mastercore.Effect {
	if !r.Follows(now) {
		ev = r.Event(now, ev, out)
	}
	return r.core.Step(now, ev, out)
}

// step is a batch of one event.
func step(r *Recorder, now time.Time, ev mastercore.Event) {
	r.Effects(advance(r, now, ev, nil))
	r.Settled()
}

func TestADiskThatDoesNotKeepUpCutsTheRecordingAndNotTheMaster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		clock := Clock()
		core := newCore(t, clock())
		d := &slowDisk{gate: make(chan struct{})}
		r, err := Start(Config{Dir: "x", Queue: 200 << 10, open: d.open}, clock(), core)
		require.NoError(t, err)
		big := mastercore.Received{Conn: 1, Principal: strings.Repeat("p", 1000), Message: &message.Heartbeat{}}
		for range 1000 {
			step(r, clock(), big)
		}
		require.False(t, r.on)
		require.LessOrEqual(t, r.spool.waiting, 200<<10)
		time.Sleep(time.Minute)
		step(r, clock(), big) // the disk still hangs: it is not tried again
		require.False(t, r.on)
		close(d.gate)
		synctest.Wait()
		step(r, clock(), big)
		require.True(t, r.on)
		for range 5 {
			step(r, clock(), mastercore.Tick{})
		}
		r.Close("over")
		require.Len(t, d.out, 2)
		first, err := NewReader(bytes.NewReader(d.out[0].Bytes()))
		require.NoError(t, err)
		p, err := NewReplay(first)
		require.NoError(t, err)
		for err == nil {
			_, err = p.Step()
		}
		require.Equal(t, io.EOF, err)
		why, cut := first.Ending()
		require.False(t, cut)
		require.Contains(t, why, "the disk did not keep up")
		second, err := NewReader(bytes.NewReader(d.out[1].Bytes()))
		require.NoError(t, err)
		require.Contains(t, second.Header.Gap, "the disk did not keep up")
		require.EqualValues(t, 1002-p.N, second.Header.Missed)
		p, err = NewReplay(second)
		require.NoError(t, err)
		for err == nil {
			_, err = p.Step()
		}
		require.Equal(t, io.EOF, err)
		require.Equal(t, 5, p.N)
		require.Equal(t, core.Describe(), p.Core.Describe())
	})
}

// Small files are full long before the queue is, and each would hold a checkpoint in memory.
func TestCheckpointsDoNotPileUpBeforeADiskThatHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		clock := Clock()
		d := &slowDisk{gate: make(chan struct{})}
		r, err := Start(Config{Dir: "x", events: 100, open: d.open}, clock(), newCore(t, clock()))
		require.NoError(t, err)
		for range 1000 {
			step(r, clock(), mastercore.Tick{})
		}
		require.True(t, r.on)
		close(d.gate)
		synctest.Wait()
		require.Len(t, d.out, maxHeaders)
		step(r, clock(), mastercore.Tick{})
		r.Close("over")
		require.Len(t, d.out, maxHeaders+1)
	})
}

func TestADiskThatFailsIsTriedAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		clock := Clock()
		core := newCore(t, clock())
		d := &slowDisk{gate: make(chan struct{}), fail: errors.New("no space left")}
		close(d.gate)
		r, err := Start(Config{Dir: "x", open: d.open}, clock(), core)
		require.NoError(t, err)
		synctest.Wait()
		step(r, clock(), mastercore.Tick{})
		require.False(t, r.on)
		d.mu.Lock()
		d.fail = nil
		d.mu.Unlock()
		step(r, clock(), mastercore.Tick{})
		require.False(t, r.on, "not at once")
		time.Sleep(11 * time.Second)
		step(r, clock(), mastercore.Tick{})
		require.True(t, r.on)
		r.Close("over")
		require.Len(t, d.out, 1)
		second, err := NewReader(bytes.NewReader(d.out[0].Bytes()))
		require.NoError(t, err)
		require.Equal(t, "no space left", second.Header.Gap)
	})
}

func TestAFullDiskCutsTheRecordingUntilThereIsRoom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		clock := Clock()
		core := newCore(t, clock())
		d := &slowDisk{gate: make(chan struct{})}
		close(d.gate)
		r, err := Start(Config{Dir: "x", open: d.open}, clock(), core)
		require.NoError(t, err)
		fills := func(full bool) {
			d.mu.Lock()
			defer d.mu.Unlock()
			d.full = full
		}
		step(r, clock(), mastercore.Tick{})
		time.Sleep(2 * flushEvery)
		fills(true)
		step(r, clock(), mastercore.Tick{})
		time.Sleep(2 * flushEvery)
		step(r, clock(), mastercore.Tick{})
		require.False(t, r.on)
		time.Sleep(11 * time.Second)
		step(r, clock(), mastercore.Tick{}) // begins again, too early
		time.Sleep(2 * flushEvery)
		step(r, clock(), mastercore.Tick{})
		require.False(t, r.on)
		fills(false)
		time.Sleep(11 * time.Second)
		step(r, clock(), mastercore.Tick{})
		require.True(t, r.on)
		step(r, clock(), mastercore.Tick{})
		r.Close("over")
		require.Len(t, d.out, 3)
		first, err := NewReader(bytes.NewReader(d.out[0].Bytes()))
		require.NoError(t, err)
		_, err = first.Next()
		require.NoError(t, err)
		last, err := NewReader(bytes.NewReader(d.out[2].Bytes()))
		require.NoError(t, err)
		require.Equal(t, syscall.ENOSPC.Error(), last.Header.Gap)
		_, err = last.Next()
		require.NoError(t, err)
		_, err = last.Next()
		require.Equal(t, io.EOF, err)
	})
}

// TestADateThatGoesBackCostsNoRecording: the file at hand stays the newest, and the oldest goes.
func TestADateThatGoesBackCostsNoRecording(t *testing.T) {
	cfg := Config{Dir: t.TempDir(), MaxFiles: 3}
	now := time.Date(2030, 10, 27, 1, 30, 0, 0, time.UTC)
	dates := []time.Time{now, now.Add(time.Minute), now.Add(time.Minute), now.Add(-time.Hour), now.Add(-time.Hour), now.Add(time.Hour), now}
	for i, date := range dates {
		core := newCore(t, date)
		r, err := Start(cfg, date, core)
		require.NoError(t, err)
		for range i {
			step(r, date, mastercore.Tick{})
		}
		r.Close("over")
		files, err := Files(cfg.Dir)
		require.NoError(t, err)
		require.Len(t, files, min(i+1, cfg.MaxFiles))
		for n, path := range files { // in the order in which they were written
			p, in := play(t, path)
			written := i + 1 - len(files) + n
			require.Equal(t, written, p.N, path)
			require.True(t, dates[written].Equal(in.Header.At), path)
		}
	}
}

// fullFile is a file on a disk that has no room after so many bytes.
type fullFile struct {
	file
	room int
}

func (f *fullFile) Write(b []byte) (int, error) {
	n, err := f.file.Write(b[:min(len(b), f.room)])
	if f.room -= n; err == nil && n < len(b) {
		err = syscall.ENOSPC
	}
	return n, err
}

// TestAFullDiskCostsNoRecordingThatIsThere: it is tried again for as long as it takes, and neither pushes the good files out nor leaves bad ones.
func TestAFullDiskCostsNoRecordingThatIsThere(t *testing.T) {
	for name, room := range map[string]int{"from the beginning": 0, "amid the checkpoint": sector} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				cfg := Config{Dir: t.TempDir(), MaxFiles: 3}
				for range cfg.MaxFiles {
					r, err := Start(cfg, time.Now(), newCore(t, time.Now()))
					require.NoError(t, err)
					r.Close("over")
					time.Sleep(time.Minute)
				}
				good, err := Files(cfg.Dir)
				require.NoError(t, err)
				require.Len(t, good, cfg.MaxFiles)
				full := true
				tries := 0
				cfg.open = func(path string) (file, error) {
					tries++
					f, err := create(path)
					if !full || err != nil {
						return f, err
					}
					return &fullFile{f, room}, nil
				}
				clock := Clock()
				core := newCore(t, clock())
				r, err := Start(cfg, clock(), core)
				require.NoError(t, err)
				for range 60 {
					time.Sleep(5 * time.Second)
					synctest.Wait()
					step(r, clock(), mastercore.Tick{})
				}
				for r.on { // the last try may be under way
					time.Sleep(time.Second)
					synctest.Wait()
					step(r, clock(), mastercore.Tick{})
				}
				require.Greater(t, tries, 10)
				files, err := Files(cfg.Dir)
				require.NoError(t, err)
				require.Equal(t, good, files)
				full = false
				for !r.on {
					time.Sleep(time.Second)
					step(r, clock(), mastercore.Tick{})
				}
				r.Close("over")
				files, err = Files(cfg.Dir)
				require.NoError(t, err)
				require.Len(t, files, cfg.MaxFiles)
				require.Equal(t, good[1:], files[:2])
				_, last := play(t, files[2])
				require.Equal(t, syscall.ENOSPC.Error(), last.Header.Gap)
			})
		})
	}
}

func TestADiskThatHangsDoesNotHoldUpTheEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		clock := Clock()
		core := newCore(t, clock())
		d := &slowDisk{gate: make(chan struct{})}
		r, err := Start(Config{Dir: "x", open: d.open}, clock(), core)
		require.NoError(t, err)
		began := time.Now()
		r.Close("over")
		require.Equal(t, closeTimeout, time.Since(began))
		close(d.gate)
		<-r.done
	})
}

func TestEventsReachTheDiskWithinASecond(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		clock := Clock()
		core := newCore(t, clock())
		d := &slowDisk{gate: make(chan struct{})}
		close(d.gate)
		r, err := Start(Config{Dir: "x", open: d.open}, clock(), core)
		require.NoError(t, err)
		step(r, clock(), mastercore.Tick{})
		time.Sleep(flushEvery + time.Millisecond)
		synctest.Wait()
		written, err := NewReader(bytes.NewReader(d.out[0].Bytes()))
		require.NoError(t, err)
		e, err := written.Next()
		require.NoError(t, err)
		require.Equal(t, mastercore.Tick{}, e.Event)
		r.Close("over")
	})
}

// TestTheEventThatBringsACoreDownIsOnRecord: it has no digest, and the file says why it ends.
func TestTheEventThatBringsACoreDownIsOnRecord(t *testing.T) {
	dir := t.TempDir()
	clock := Clock()
	core := newCore(t, clock())
	r, err := Start(Config{Dir: dir}, clock(), core)
	require.NoError(t, err)
	step(r, clock(), mastercore.Tick{})
	bad := mastercore.Disconnected{Conn: 666}
	r.core = nil
	require.Panics(t, func() { advance(r, clock(), bad, nil) })
	r.Close("the core failed")
	files, err := Files(dir)
	require.NoError(t, err)
	in, err := Open(files[0])
	require.NoError(t, err)
	defer func() { require.NoError(t, in.Close()) }()
	_, err = in.Next()
	require.NoError(t, err)
	e, err := in.Next()
	require.NoError(t, err)
	require.Equal(t, bad, e.Event)
	require.Zero(t, e.Digest)
	_, err = in.Next()
	require.Equal(t, io.EOF, err)
	why, cut := in.Ending()
	require.Equal(t, "the core failed", why)
	require.False(t, cut)
}

// everyEntry is the body of a block with entries of all kinds, which are three events.
func everyEntry(f *testing.F) []byte {
	ev, err := wire.AppendEvent(nil, mastercore.Tick{})
	require.NoError(f, err)
	batch, at := wire.OpenBatch(nil, "c", 1)
	batch, err = wire.AppendMessage(batch, &message.Heartbeat{})
	require.NoError(f, err)
	batch, err = wire.AppendMessage(batch, &message.Watch{})
	require.NoError(f, err)
	wire.CloseBatch(batch, at, 2)
	entries := append([]byte{blockEvents, entryEvent, 0, byte(len(ev))}, append(ev, 1, 0, 0, 0, 0)...)
	entries = append(append(entries, entryFrame, 7, 1, 'p', byte(len(batch))), batch...)
	return append(entries, entryFirst, 2, 0, 1, 0, 0, 0, 0, entryNext, 2, 1, 1, 0, 0, 0)
}

// FuzzEntries puts anything behind a checksum that is right, where FuzzReader seldom gets.
func FuzzEntries(f *testing.F) {
	head, err := beginning(&Header{})
	require.NoError(f, err)
	read := func(t testing.TB, entries []byte) (n int, cut bool) {
		file := appendBlock(slices.Clone(head), append([]byte{blockEvents}, entries...))
		r, err := NewReader(bytes.NewReader(appendBlock(file, []byte("Xover"))))
		require.NoError(t, err)
		for _, err = r.Next(); err == nil; _, err = r.Next() {
			n++
			require.LessOrEqual(t, n, len(entries))
		}
		require.Equal(t, io.EOF, err)
		_, cut = r.Ending()
		return n, cut
	}
	sound := everyEntry(f)[1:]
	n, cut := read(f, sound)
	require.Equal(f, 3, n)
	require.False(f, cut)
	f.Add(sound)
	f.Fuzz(func(t *testing.T, entries []byte) { read(t, entries) })
}

// FuzzReader reads what may be anything: no panic, no more memory than the input allows for, and an end.
func FuzzReader(f *testing.F) {
	core := newCore(f, time.Unix(1000, 0).UTC())
	images, err := Images()
	require.NoError(f, err)
	image, err := images.Encode(nil, core)
	require.NoError(f, err)
	seed := func(image []byte, blocks ...[]byte) {
		b, err := beginning(&Header{Build: images.Fingerprint(), Cluster: offer.ClusterID("c"), Checkpoint: int64(len(image))})
		require.NoError(f, err)
		if len(image) > 0 {
			b = appendBlock(b, append([]byte{blockPart}, image...))
		}
		for _, body := range blocks {
			b = appendBlock(b, body)
		}
		f.Add(b)
	}
	entries := everyEntry(f)
	seed(nil, entries, []byte("Xwhy"))
	seed(image[:100], entries[:4])
	f.Fuzz(func(t *testing.T, b []byte) {
		r, err := NewReader(bytes.NewReader(b))
		if err != nil {
			return
		}
		for n := 0; ; n++ {
			require.LessOrEqual(t, n, len(b))
			if _, err := r.Next(); err != nil {
				require.Equal(t, io.EOF, err)
				break
			}
		}
		if p, err := NewReplay(r); err == nil {
			_, err = p.Step()
			require.Equal(t, io.EOF, err)
		}
	})
}

func TestFilesAreForTheirOwnerAlone(t *testing.T) {
	files, _ := record(t, 64, Config{})
	for _, f := range files {
		info, err := os.Stat(f)
		require.NoError(t, err)
		require.Equal(t, os.FileMode(0o600), info.Mode().Perm())
		require.Equal(t, ".rec", filepath.Ext(f))
	}
}
