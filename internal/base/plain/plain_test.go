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
