package cmdutil

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestFitTable(t *testing.T) {
	t.Parallel()
	table := [][]string{{"TASK", "HOST", "WHY"}, {"web.1a2b3c4d-0000-4000", "日本", "waits for a slave with cpus:64 and mem:128"}}
	for limit, want := range map[int]string{
		80: "TASK                    HOST  WHY\nweb.1a2b3c4d-0000-4000  日本  waits for a slave with cpus:64 and mem:128\n",
		60: "TASK                    HOST  WHY\nweb.1a2b3c4d-0000-4000  日本  waits for a slave with cpus:64\n                              and mem:128\n",
		42: "TASK                    HOST\nweb.1a2b3c4d-0000-4000  日本\n    waits for a slave with cpus:64 and\n    mem:128\n",
		26: "TASK                  HOST\nweb.1a2b3c4d-0000-4…  日本\n    waits for a slave with\n    cpus:64 and mem:128\n",
	} {
		require.Equal(t, want, fitTable(table, true, limit))
	}
	require.Equal(t, "Task:  web.1a2b3c4d-\n       0000-4000\n", fitTable([][]string{{"Task:", table[1][0]}}, false, 20), "a single item loses nothing")
}

func FuzzFitTable(f *testing.F) {
	f.Add("a b", " 日本語日本語日本語 e\u0301  ", uint8(0))
	f.Fuzz(func(t *testing.T, a, b string, more uint8) {
		limit := 2*minColumnWidth + columnGap + int(more)
		for line := range strings.Lines(fitTable([][]string{{"A", "B"}, {EscapeControls(a), EscapeControls(b)}, {""}}, more%2 == 0, limit)) {
			require.LessOrEqual(t, textWidth(strings.TrimSuffix(line, "\n")), limit)
		}
	})
}
