package filepattern

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

var values = map[byte]string{'a': "7", 'x': "%a"}

func TestExpand(t *testing.T) {
	for pattern, want := range map[string][]any{
		"out":           {"out", "", true},
		"%a-%3a-%03a":   {"7-007-007", "aaa", true},
		"%99a %4x %%a":  {"0000000007 %a %a", "ax%", true},
		"%q %123a %a %": {"%q %123a 7 %", "a", false},
	} {
		name, letters, known := Expand(pattern, values, "a")
		assert.Equal(t, want, []any{name, letters, known}, pattern)
	}
}

func FuzzExpand(f *testing.F) {
	f.Add("%4a%%%x%1")
	f.Fuzz(func(t *testing.T, text string) {
		name, _, _ := Expand(text, values, "a")
		require.LessOrEqual(t, len(name), maxWidth*len(text))
		name, _, known := Expand(strings.ReplaceAll(text, "%", "%%"), values, "a")
		require.True(t, known)
		require.Equal(t, text, name)
	})
}
