package functionlog

import (
	"log/slog"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/stretchr/testify/require"
)

// Whatever a call's ID is, the lines of slog's handlers give it back.
func FuzzParseLogLine(f *testing.F) {
	f.Add("book:chapter-1", "failed")
	f.Add(`two "words"`, "x")
	f.Fuzz(func(t *testing.T, id, message string) {
		parseLogLine(message)
		if id == "" || !utf8.ValidString(id) || strings.Contains(message, "function=") {
			return
		}
		var text, object strings.Builder
		for out, h := range map[*strings.Builder]slog.Handler{&text: slog.NewTextHandler(&text, nil), &object: slog.NewJSONHandler(&object, nil)} {
			slog.New(h).With("function", "f", "job", id, "task", id+".2").Error(message, "n", 1)
			require.Equal(t, logFields{"ERROR", "f", id, id + ".2"}, parseLogLine(strings.TrimSpace(out.String())))
		}
	})
}
