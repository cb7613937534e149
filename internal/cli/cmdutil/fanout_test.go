package cmdutil

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"testing"
	"testing/iotest"
	"testing/synctest"

	"github.com/stretchr/testify/require"
)

func twoReaders(from io.Reader) (first, second io.ReadCloser) {
	f := NewFanout(from)
	first, _ = f.NewReader()
	second, _ = f.NewReader()
	return first, second
}

func TestFanout_GivesAllToReadersThatTakeTurns(t *testing.T) {
	input := make([]byte, 30<<20)
	_, _ = rand.NewChaCha8([32]byte{}).Read(input)
	synctest.Test(t, func(t *testing.T) {
		first, second := twoReaders(bytes.NewReader(input))
		for _, r := range []io.Reader{first, iotest.HalfReader(second)} {
			got, err := io.ReadAll(r)
			require.NoError(t, err)
			require.True(t, bytes.Equal(input, got))
		}
	})
}

type endlessInput struct{ read atomic.Int64 }

func (e *endlessInput) Read(b []byte) (int, error) {
	e.read.Add(int64(len(b)))
	return len(b), nil
}

func TestFanout_HoldsBackTheFastestUntilTheSlowestGoesOn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const wanted = maxInputLag + 2*fanoutChunk
		input := &endlessInput{}
		fast, slow := twoReaders(input)
		go io.CopyN(io.Discard, fast, wanted)
		synctest.Wait()
		require.EqualValues(t, maxInputLag, input.read.Load())

		_, err := io.ReadFull(slow, make([]byte, fanoutChunk))
		require.NoError(t, err)
		synctest.Wait()
		require.EqualValues(t, maxInputLag+fanoutChunk, input.read.Load())

		require.NoError(t, slow.Close())
		synctest.Wait()
		require.EqualValues(t, wanted, input.read.Load(), "no more than was asked for")
	})
}

func TestFanout_GivesEachReaderTheInputsError(t *testing.T) {
	errBroken := errors.New("broken")
	first, second := twoReaders(io.MultiReader(strings.NewReader("part"), iotest.ErrReader(errBroken)))
	for _, r := range []io.Reader{first, second} {
		got, err := io.ReadAll(r)
		require.ErrorIs(t, err, errBroken)
		require.Equal(t, "part", string(got))
	}
}

func TestFanout_CloseInterruptsARead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		silent, w := io.Pipe()
		defer w.Close()
		r, _ := twoReaders(silent)
		ended := make(chan error)
		go func() {
			_, err := io.ReadAll(r)
			ended <- err
		}()
		synctest.Wait()
		require.NoError(t, r.Close())
		require.ErrorIs(t, <-ended, io.ErrClosedPipe)
	})
}
