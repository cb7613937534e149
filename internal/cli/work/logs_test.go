package work

import (
	"bytes"
	"regexp"
	"strings"
	"testing"
	"unicode"
	"unicode/utf8"

	"github.com/stretchr/testify/require"
)

func escapedForScreen(output string, chunk int) string {
	var shown bytes.Buffer
	w := &screenWriter{out: &shown}
	for rest := []byte(output); len(rest) > 0; rest = rest[min(chunk, len(rest)):] {
		_, _ = w.Write(rest[:min(chunk, len(rest))])
	}
	w.finish()
	return shown.String()
}

func TestScreenWriterEscapes(t *testing.T) {
	t.Parallel()
	for output, want := range map[string]string{
		"é\t日本\r\n":              "é\t日本\r\n",
		"\x1b[1;31mred":          "\x1b[1;31mred\x1b[0m",
		"\x1b[2J\x1b]0;title\a":  `\x1b[2J\x1b]0;title\x07`,
		"\x00\xff\u009b\xe6\x97": `\x00\xff\xc2\x9b\xe6\x97`,
	} {
		require.Equal(t, want, escapedForScreen(output, 1))
		require.Equal(t, want, escapedForScreen(output, 100))
	}
}

func FuzzScreenWriter(f *testing.F) {
	f.Add("a\x1b[31m\x1b[2J\xff日", uint8(1))
	colours := regexp.MustCompile("\x1b\\[[0-9;:]*m|[\n\r\t]")
	f.Fuzz(func(t *testing.T, output string, chunk uint8) {
		shown := escapedForScreen(output, int(chunk)+1)
		require.Equal(t, escapedForScreen(output, len(output)), shown)
		require.True(t, utf8.ValidString(shown))
		require.False(t, strings.ContainsFunc(colours.ReplaceAllString(shown, ""), unicode.IsControl), "%q", shown)
	})
}
