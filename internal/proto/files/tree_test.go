package files_test

import (
	"encoding/binary"
	"os"
	"runtime"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/proto/files"
)

func TestParseTree_StopsAtTheLimit(t *testing.T) {
	data := []byte(`{"entries": [` + strings.Repeat("{},", 500_000) + `{}]}`)
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	_, err := files.ParseTree(data)
	runtime.ReadMemStats(&after)
	require.ErrorContains(t, err, "too many files and directories")
	require.Less(t, after.TotalAlloc-before.TotalAlloc, uint64(16<<20))
}

func TestParseTree_OpensFixtureWithTimes(t *testing.T) {
	data, err := os.ReadFile("testdata/tree-with-times.json")
	require.NoError(t, err)
	tree, err := files.ParseTree(data)
	require.NoError(t, err)
	require.Equal(t, []files.Entry{{Path: "d", Mode: 0o755, Modified: 1577934245000000006}}, tree.Entries)
}

func FuzzSplitBatch(f *testing.F) {
	for _, body := range []string{"\x00\x00\x00\x01a\x00\x00\x00\x00", "\x00\x00\x00\x02a", "\xff\xff\xff\xff"} {
		f.Add([]byte(body))
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		contents, err := files.SplitBatch(body)
		if err != nil {
			return
		}
		var joined []byte
		for _, data := range contents {
			joined = append(binary.BigEndian.AppendUint32(joined, uint32(len(data))), data...)
		}
		require.Equal(t, string(body), string(joined))
	})
}
