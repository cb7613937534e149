package unserved

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
)

func everyTen(after int64) int64 { return after/10*10 + 10 }

func TestSpans_NoTimeIsServedTwice(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	var s Spans
	var last int64
	served := map[int64]bool{}
	for range 1000 {
		skipped := last + random.Int64N(200)
		s = s.Add(last, skipped)
		last = everyTen(skipped)
		served[last] = true
		if due := s.First(random.Int64N(last), everyTen); due != 0 {
			require.False(t, served[due], due)
			served[due] = true
			s = s.Serve(due, everyTen)
		}
		require.LessOrEqual(t, len(s), maxSpans)
	}
	require.Greater(t, len(served), 1900)
}

func TestSpans_ServeKeepsBothSides(t *testing.T) {
	s := Spans{}.Add(0, 20).Add(20, 50).Serve(30, everyTen)
	require.Equal(t, Spans{{0, 29}, {30, 50}}, s)
	require.Equal(t, Spans{{0, 29}, {40, 50}}, s.Serve(40, everyTen))
}
