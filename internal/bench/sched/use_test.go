//go:build integration

package sched

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestParseUse(t *testing.T) {
	use, err := ParseUse(strings.NewReader("\ufeffa CPU 0 1 2.5\r\n\r\na mem 0 3e0\r\n"))
	require.NoError(t, err)
	require.Equal(t, []Use{{CPU: []float64{1, 2.5}, Mem: []float64{3}}}, use)
	for text, says := range map[string]string{"a cpu 0 1": "lacks a line", "a disk 0 1": "line 1: the resource", "a cpu 0 -1": "sample", "a": "1 words"} {
		_, err := ParseUse(strings.NewReader(text))
		require.ErrorContains(t, err, says)
	}
}

func FuzzParseUse(f *testing.F) {
	f.Add("a cpu 0 1 2\na mem 0 3\n")
	f.Fuzz(func(t *testing.T, text string) {
		use, _ := ParseUse(strings.NewReader(text))
		for _, u := range use {
			for _, share := range ofRequest(u.CPU, 0.46) {
				require.True(t, share >= 0 && share <= 1, share)
			}
		}
	})
}

// Launchers, masters and slaves together: borrowers run on a full slave, and are evicted for its owner.
func TestPlayLending_EvictsForABurst(t *testing.T) {
	use := Use{CPU: make([]float64, 144), Mem: make([]float64, 144)}
	for i := range use.CPU {
		use.CPU[i], use.Mem[i] = 1, 1
	}
	use.Mem[100] = 2
	s, err := PlayLending(t.Context(), LendSetting{Slaves: 1, Owners: 1, Unused: 0.5, Span: 12 * time.Hour}, []Use{use})
	require.NoError(t, err)
	require.Positive(t, s.Finished)
	require.Positive(t, s.Evicted)
	require.Greater(t, s.CPUUsed, s.OwnerCPU+0.1)
	require.Zero(t, s.Late)
}
