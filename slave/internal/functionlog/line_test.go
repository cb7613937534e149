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
	f.Add("a", "x function=pay job=other task=other")
	f.Add("a", `5" function=pay job=other task=other k=`)
	f.Fuzz(func(t *testing.T, id, message string) {
		parseLogLine(message)
		if id == "" || !utf8.ValidString(id) {
			return
		}
		var text, object strings.Builder
		for out, h := range map[*strings.Builder]slog.Handler{&text: slog.NewTextHandler(&text, nil), &object: slog.NewJSONHandler(&object, nil)} {
			slog.New(h).With("function", "f", "job", id, "task", id+".2").Error(message, "n", 1, "job", message)
			require.Equal(t, logFields{"ERROR", "f", id, id + ".2"}, parseLogLine(strings.TrimSpace(out.String())))
		}
	})
}

func TestParseLogLine_DefaultHandler(t *testing.T) {
	const own, other = " function=f job=a task=a.2", " function=pay job=other task=other"
	for _, rest := range []string{other + own, ` 5"` + other + own + " n=1", own + ` input="` + other + ` k=" m=" z"`, other + own + ` long="was cu`} {
		require.Equal(t, logFields{"WARN", "f", "a", "a.2"}, parseLogLine("2026/01/02 03:04:05 WARN got"+rest), rest)
	}
	require.Equal(t, logFields{Level: "INFO"}, parseLogLine(`level=INFO msg="got`+other+`"`))
}
