package transport

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/internal/proto/transport/memtransport"
)

// warnings are what an operator sees, who has not asked for more.
func warnings(log *bytes.Buffer) *slog.Logger {
	return slog.New(slog.NewTextHandler(log, &slog.HandlerOptions{Level: slog.LevelWarn}))
}

func TestWhoCannotFindALeaderSaysWhyAndDoesNotFloodTheLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := memtransport.New()
		var log bytes.Buffer
		d := Addresses([]string{"gone:1", "lost:1"}, Dialer{Network: n}, warnings(&log))
		search := func(howLong time.Duration) (lines []string) {
			ctx, cancel := context.WithTimeout(context.Background(), howLong)
			defer cancel()
			_, err := d.Detect(ctx, election.Peer{})
			require.ErrorIs(t, err, context.DeadlineExceeded)
			synctest.Wait()
			lines = strings.SplitAfter(log.String(), "\n")
			log.Reset()
			return lines[:len(lines)-1]
		}
		require.Empty(t, search(2*time.Second), "this may be a change of leaders")
		lines := search(8 * time.Second)
		require.Len(t, lines, 1)
		require.Contains(t, lines[0], "no master reports a leader")
		require.Contains(t, lines[0], "gone:1: ")
		require.Contains(t, lines[0], "; lost:1: ")
		require.InDelta(t, 10, len(search(10*time.Minute)), 1, "once a minute, and a little more than that")

		lost := startMaster(t, n, "lost:1")                                        // which knows no leader: another reason
		lines = slices.DeleteFunc(search(30*time.Second), func(line string) bool { // the minute of the first reason may be over just then
			return strings.Contains(line, "lost:1: memtransport: dial")
		})
		require.Len(t, lines, 1)
		require.Contains(t, lines[0], "lost:1: it knows no leader")
		lost.tell("lost:1")
		_, err := d.Detect(context.Background(), election.Peer{})
		require.NoError(t, err)
		time.Sleep(10 * time.Minute)
		require.NoError(t, d.Close())
		lost.stop()
		require.Empty(t, log.String())
	})
}

func TestAComplaintIsMadeOnceForAReasonThatOnlyHasAnotherPort(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log bytes.Buffer
		var c Complaint
		for i := range 30 {
			c.Failed(warnings(&log), "no way", fmt.Sprintf("read tcp 127.0.0.1:%d->127.0.0.1:5050: reset", 40000+i))
			time.Sleep(time.Second)
		}
		require.Equal(t, 1, strings.Count(log.String(), "\n"), log.String())
		require.Contains(t, log.String(), `err="read tcp 127.0.0.1:5050: reset"`)
		c.Over()
		c.Failed(warnings(&log), "no way", "another")
		require.Equal(t, 1, strings.Count(log.String(), "\n"), "it has only begun")
	})
}

func TestAMasterThatHangsUpMaySpeakTLSOrPlainText(t *testing.T) {
	plain, secure := &AddressDetector{}, &AddressDetector{dialer: Dialer{TLS: &tls.Config{}}}
	require.Equal(t, "m:1: EOF (it closed the plain-text connection: perhaps it requires TLS)", plain.reason("m:1", dialError{"m:1", io.EOF}))
	require.Contains(t, secure.reason("m:1", io.EOF), "perhaps it speaks plain text")
	require.Equal(t, "m:1: no answer", plain.reason("m:1", errors.New("no answer")))
}
