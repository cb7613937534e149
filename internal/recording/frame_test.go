package recording

import (
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/mastercore"
	"github.com/meros-project/meros/internal/message"
	"github.com/meros-project/meros/internal/wire"
	"github.com/meros-project/meros/offer"
)

// framed is what a shell queues for messages that came at once, and the same as the core knows it. A Watch is no event.
func framed(t testing.TB, conn mastercore.ConnID, messages []message.Message) (queued, plain []mastercore.Event) {
	b, at := wire.OpenBatch(nil, "c", 1)
	var err error
	for _, m := range messages {
		b, err = wire.AppendMessage(b, m)
		require.NoError(t, err)
	}
	wire.CloseBatch(b, at, len(messages))
	var f *Frame
	for i, m := range messages {
		if m.Kind() == message.KindWatch {
			continue
		}
		ev := mastercore.Received{Conn: conn, Principal: "p", Message: m}
		if plain = append(plain, ev); f == nil {
			f = NewFrame(b, i, ev)
		} else {
			f.Add(i)
		}
	}
	return append([]mastercore.Event{f}, plain[1:]...), plain
}

// TestMessagesAreRecordedByTheirFrame: also where only some are events, where the clock moves or stands, where a frame is larger than a block,
// and where a block, a file or a gap ends amid a frame.
func TestMessagesAreRecordedByTheirFrame(t *testing.T) {
	for name, cfg := range map[string]Config{"whole": {}, "in pieces": {events: 4000}, "with gaps": {Queue: blockSize / 2, Retry: time.Second}} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				frames := 0
				cfg.Dir, cfg.MaxFiles = t.TempDir(), 1000
				cfg.Release = func(b []byte) { clear(b); frames-- }
				clock, dice := Clock(), rand.New(rand.NewPCG(1, 2))
				r, err := Start(cfg, clock(), newCore(t, clock()))
				require.NoError(t, err)
				var want []Entry
				for n := range 60 {
					var messages []message.Message
					for i := range []int{1, 2, 7, 2 * plainRun}[n%4] {
						messages = append(messages, &message.Acknowledge{Slave: "s", Task: "t", UUID: offer.UUID{1, byte(i), byte(i >> 8)}})
					}
					for range dice.IntN(4) {
						messages = slices.Insert(messages, dice.IntN(len(messages)+1), message.Message(&message.Watch{}))
					}
					if n == 22 {
						messages = append(messages, &message.Subscribe{Framework: offer.Framework{Name: strings.Repeat("n", blockSize+2*blockSpare)}})
					}
					queued, plain := framed(t, mastercore.ConnID(n+1), messages)
					if frames++; n%3 == 0 {
						queued, plain = append(queued, mastercore.Tick{}), append(plain, mastercore.Tick{})
					}
					for i, ev := range queued {
						want = append(want, Entry{At: clock(), Event: plain[i]})
						r.Step(clock(), ev, nil)
						if dice.IntN(100) == 0 {
							r.Settled()
							time.Sleep(time.Duration(dice.IntN(2)) * flushEvery) // in which the block is taken away
							synctest.Wait()
						} else if dice.IntN(100) == 0 {
							time.Sleep(time.Microsecond)
						}
					}
					require.Zero(t, frames, "a frame is released with its last event")
				}
				r.Close("over")
				files, err := Files(cfg.Dir)
				require.NoError(t, err)
				require.Equal(t, name == "whole", len(files) == 1)
				var missed uint64
				for _, path := range files {
					play(t, path)
					in, err := Open(path)
					require.NoError(t, err)
					want, missed = want[in.Header.Missed:], missed+in.Header.Missed
					for e, err := in.Next(); err != io.EOF; e, err = in.Next() {
						require.NoError(t, err)
						require.NotZero(t, e.Digest)
						require.Equal(t, want[0], Entry{At: e.At, Event: e.Event})
						want = want[1:]
					}
					why, cut := in.Ending()
					require.False(t, cut, why)
					require.NoError(t, in.Close())
				}
				require.Empty(t, want)
				require.Equal(t, name == "with gaps", missed > 0)
			})
		})
	}
}
