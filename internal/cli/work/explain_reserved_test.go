package work

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func FuzzParseRunDemand(f *testing.F) {
	f.Add(int64(1772323200000), "nightly")
	f.Add(int64(1), "a#b")
	f.Add(int64(-1), "a:b#c")
	f.Fuzz(func(t *testing.T, ms int64, name string) {
		parseRunDemand(name)
		job, due, ok := parseRunDemand(fmt.Sprintf("ct:%d:0:%s#1", ms, name))
		if !strings.Contains(name, ":") {
			require.True(t, ok)
			require.Equal(t, name, job)
			require.Equal(t, ms, due.UnixMilli())
		}
	})
}
