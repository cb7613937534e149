package admin

import (
	"fmt"
	"runtime"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestParsePolicy_KeepsTextAsTyped(t *testing.T) {
	p, err := ParsePolicy([]byte("rules: [{name: 2026-01-01, principals: [2026-1-2, 007], grant: admin}]\n" +
		"limits: [{principals: [a], rate: .5, burst: 1_000}]"))
	require.NoError(t, err)
	require.Equal(t, "2026-01-01", p.Rules[0].Name)
	require.Equal(t, []string{"2026-1-2", "007"}, p.Rules[0].Principals)
	require.EqualValues(t, 0.5, p.Limits[0].Rate)
	require.EqualValues(t, 1000, p.Limits[0].Burst)
}

func TestParsePool_KeepsTextAsTyped(t *testing.T) {
	p, err := parsePool([]byte(somePool + "    zone: 2026-01-01\n"))
	require.NoError(t, err)
	require.Equal(t, "2026-01-01", p.Types[0].Zone)
}

func TestAliasBombs(t *testing.T) {
	long := "a: &a " + strings.Repeat("x", 20<<10) + "\nrules: [" + strings.Repeat("*a, ", 2000) + "]"
	nested := "a0: &a0 [x, x]\n"
	for i := range 30 {
		nested += fmt.Sprintf("a%d: &a%[1]d [*a%d, *a%[2]d]\n", i+1, i)
	}
	for _, text := range []string{long, nested} {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		_, policyErr := ParsePolicy([]byte(text))
		_, poolErr := parsePool([]byte(text))
		runtime.ReadMemStats(&after)
		require.ErrorContains(t, policyErr, "the file expands to too much")
		require.ErrorContains(t, poolErr, "the file expands to too much")
		require.Less(t, after.TotalAlloc-before.TotalAlloc, uint64(100<<20))
	}
}
