package memory

import (
	"math"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"
)

func filesOf(texts map[string]string) fstest.MapFS {
	root := fstest.MapFS{}
	for name, text := range texts {
		root[name] = &fstest.MapFile{Data: []byte(text)}
	}
	return root
}

func TestSystemLimits(t *testing.T) {
	require.Empty(t, systemLimits(fstest.MapFS{}))
	require.Equal(t, []int64{2048, 500}, systemLimits(filesOf(map[string]string{
		"proc/meminfo": "MemTotal:       2 kB\nMemFree: 1 kB\n", "proc/self/cgroup": "0::/a/b\n",
		"sys/fs/cgroup/a/b/memory.max": "max\n", "sys/fs/cgroup/a/memory.max": "500\n"})))
	require.Equal(t, []int64{300}, systemLimits(filesOf(map[string]string{
		"proc/self/cgroup": "0::/a\n", "sys/fs/cgroup/a/memory.max": "max\n", "sys/fs/cgroup/a/memory.high": "300\n"})))
	require.Equal(t, []int64{700}, systemLimits(filesOf(map[string]string{
		"proc/self/cgroup": "5:cpu:/x\n4:blkio,memory:/docker/1\n", "sys/fs/cgroup/memory/memory.limit_in_bytes": "700\n"})))
}

func FuzzSystemLimits(f *testing.F) {
	f.Add("0::/../a\n", "12\n")
	f.Fuzz(func(t *testing.T, groups, limit string) {
		for _, n := range systemLimits(filesOf(map[string]string{"proc/self/cgroup": groups, "proc/meminfo": limit, "sys/fs/cgroup/memory.max": limit})) {
			require.Positive(t, n)
		}
	})
}

func TestBudget_Exceeded(t *testing.T) {
	const b, noLimit = Budget(1000), math.MaxInt64
	require.True(t, b.exceeded(300, 450, noLimit))
	require.False(t, b.exceeded(300, 450, b.GoLimit()), "Go's limit bounds the garbage")
	require.True(t, b.exceeded(300, 700, b.GoLimit()))
	require.False(t, b.exceeded(100, 900, noLimit), "the program is large by itself")
	require.False(t, Budget(0).exceeded(900, 900, noLimit))
}

func TestBesideProgram(t *testing.T) {
	for limit, want := range map[int64]int64{512: 512, 256: 232, 60: 20} {
		require.Equal(t, want<<20, besideProgram(limit<<20, 50<<20), limit)
	}
}
