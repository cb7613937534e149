package recording

import (
	"io"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/proto/wire"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/offer"
)

// arrive returns what a shell queues for messages that came at once.
func arrive(t testing.TB, r *Recorder, conn mastercore.ConnID, messages []message.Message) (queued []mastercore.Event) {
	b, at := wire.OpenBatch(nil, "c", 1)
	var err error
	for _, m := range messages {
		b, err = wire.AppendMessage(b, m)
		require.NoError(t, err)
		queued = append(queued, mastercore.Received{Conn: conn, Principal: "p", Message: m})
	}
	wire.CloseBatch(b, at, len(messages))
	r.Arrived(b, queued)
	clear(b) // the connection uses it again
	return queued
}

func acknowledgements(n int) (messages []message.Message) {
	for i := range n {
		messages = append(messages, &message.Acknowledge{Slave: "s", Task: "t", UUID: offer.UUID{1, byte(i), byte(i >> 8)}})
	}
	return messages
}

// requireRecorded plays the files of a folder, and finds in them the events that were stepped, but for the gaps that they name.
func requireRecorded(t *testing.T, dir string, want []Entry) (files []string, missed uint64) {
	t.Helper()
	files, err := Files(dir)
	require.NoError(t, err)
	for _, path := range files {
		play(t, path)
		in, err := Open(path)
		require.NoError(t, err)
		want, missed = want[in.Header.Missed:], missed+in.Header.Missed
		unchecked := 0
		for e, err := in.Next(); err != io.EOF; e, err = in.Next() {
			require.NoError(t, err)
			require.Equal(t, want[0], Entry{At: e.At, Event: e.Event})
			want = want[1:]
			if unchecked++; e.Digest != 0 {
				require.LessOrEqual(t, unchecked, maxRun)
				unchecked = 0
			}
		}
		require.Zero(t, unchecked, "the last event has a digest")
		why, cut := in.Ending()
		require.False(t, cut, why)
		require.NoError(t, in.Close())
	}
	require.Empty(t, want)
	return files, missed
}

// TestMessagesAreRecordedByTheirFrame: also where frames are stepped in another order than they came, where the clock moves or stands, where a
// frame is larger than a block, and where a block, a file or a gap ends amid a frame or while one waits.
func TestMessagesAreRecordedByTheirFrame(t *testing.T) {
	testenv.Integration(t) // slow
	for name, cfg := range map[string]Config{"whole": {}, "in pieces": {events: 4000}, "with gaps": {Queue: blockSize / 2, Retry: time.Second}} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				cfg.Dir, cfg.MaxFiles = t.TempDir(), 1000
				clock, dice := Clock(), rand.New(rand.NewPCG(1, 2))
				r, err := Start(cfg, clock(), newCore(t, clock()))
				require.NoError(t, err)
				var want []Entry
				var out []mastercore.Effect
				for n := range 30 {
					messages := acknowledgements([]int{1, 2, maxRun, 10*maxRun + 1}[n%4])
					if n == 10 {
						messages = append(messages, &message.Subscribe{Framework: offer.Framework{Name: strings.Repeat("n", blockSize+sector)}})
					}
					overtaken := arrive(t, r, mastercore.ConnID(2*n+1), messages)
					queued := arrive(t, r, mastercore.ConnID(2*n+2), acknowledgements(7))
					if n%3 == 0 {
						queued = append(queued, mastercore.Tick{})
					}
					for _, ev := range append(queued, overtaken...) {
						want = append(want, Entry{At: clock(), Event: Plain(ev)})
						out = advance(r, clock(), ev, out)
						if dice.IntN(50) == 0 {
							r.Effects(out)
							r.Settled()
							out = nil
							time.Sleep(time.Duration(dice.IntN(2)) * flushEvery) // in which the block is taken away
							synctest.Wait()
						} else if dice.IntN(50) == 0 {
							time.Sleep(time.Microsecond)
						}
					}
				}
				r.Effects(out)
				r.Close("over")
				files, missed := requireRecorded(t, cfg.Dir, want)
				require.Equal(t, name == "whole", len(files) == 1)
				require.Equal(t, name == "with gaps", missed > 0)
			})
		})
	}
}

// Connections hand their frames in by themselves: while files change, and after the recorder has given its memory back.
func TestFramesArriveWhileTheCoreIsStepped(t *testing.T) {
	cfg, clock := Config{Dir: t.TempDir(), MaxFiles: 1000, events: 8000}, Clock()
	r, err := Start(cfg, clock(), newCore(t, clock()))
	require.NoError(t, err)
	inbox, closed := make(chan []mastercore.Event, 8), make(chan struct{})
	var conns sync.WaitGroup
	for conn := range mastercore.ConnID(4) {
		conns.Go(func() {
			for {
				select {
				case inbox <- arrive(t, r, conn+1, acknowledgements(20)):
				case <-closed:
					arrive(t, r, conn+1, acknowledgements(20))
					return
				}
			}
		})
	}
	var want []Entry
	for range 200 {
		var out []mastercore.Effect
		now := clock()
		for _, ev := range <-inbox {
			want = append(want, Entry{At: now, Event: Plain(ev)})
			out = advance(r, now, ev, out)
		}
		r.Effects(out)
		r.Settled()
	}
	r.Close("over")
	close(closed)
	conns.Wait()
	files, missed := requireRecorded(t, cfg.Dir, want)
	require.Greater(t, len(files), 2)
	require.Zero(t, missed)
}

func TestOtherDecisionsAmidARunAreNoticedAtItsEnd(t *testing.T) {
	dir, now := t.TempDir(), Clock()()
	r, err := Start(Config{Dir: dir}, now, newCore(t, now))
	require.NoError(t, err)
	var out []mastercore.Effect
	for i, ev := range arrive(t, r, 1, acknowledgements(3*maxRun)) {
		if out = advance(r, now, ev, out); i == maxRun+4 {
			out = append(out, mastercore.Close{Conn: 9}) // which a replay will not decide
		}
	}
	r.Effects(out)
	r.Close("over")
	files, err := Files(dir)
	require.NoError(t, err)
	in, err := Open(files[0])
	require.NoError(t, err)
	defer func() { require.NoError(t, in.Close()) }()
	p, err := NewReplay(in)
	require.NoError(t, err)
	require.ErrorContains(t, p.To(now), "events 17 to 32, at ")
}
