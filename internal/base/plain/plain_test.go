package plain

import (
	"io"
	"log/slog"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
)

type tree struct {
	Bytes, Empty, Nil []byte
	ByName            map[string][]int
	Children          [1]*tree
	At                *time.Time
	Log               *slog.Logger
	Writer            io.Writer
}

func TestClone_SlicesOfEachLength(t *testing.T) {
	for n := range 7 {
		build := func() [][]uint8 {
			lists := make([][]uint8, n, 9)
			for i := range lists {
				lists[i] = append(make([]uint8, 0, 9), uint8(i), 1)
			}
			return lists
		}
		original := build()
		c := Clone(original)

		for i := range original {
			original[i][1]++
			original[i] = nil
			assert.Equal(t, 2, cap(c[i]))
		}
		assert.Equal(t, build(), c)
		assert.Equal(t, n, cap(c))
	}
}

func TestClone_AllocatesAShortSliceOnce(t *testing.T) {
	lists := struct {
		Bytes   []byte
		Numbers []int
	}{[]byte("a"), []int{1, 2}}
	assert.Equal(t, 3.0, testing.AllocsPerRun(10, func() { Clone(lists) }), "the struct and two arrays")
}

func TestClone(t *testing.T) {
	build := func() *tree {
		return &tree{Empty: make([]byte, 0, 1), ByName: map[string][]int{"a": {1}}, Children: [1]*tree{{Bytes: []byte("a")}},
			At: new(time.Unix(1, 0)), Log: slog.Default(), Writer: os.Stderr}
	}
	original := build()
	c := Clone(any(original)).(*tree)

	original.ByName["a"][0]++
	original.Children[0].Bytes[0]++
	*original.At = time.Time{}

	assert.Equal(t, build(), c)
	assert.Zero(t, cap(c.Empty), "an append must not reach the original")
	assert.Same(t, original.Log, c.Log)
	assert.Same(t, original.Writer, c.Writer)
	assert.Nil(t, Clone[error](nil))
}
