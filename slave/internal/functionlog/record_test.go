package functionlog

import (
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// forwardAsJSON returns what a JSON logger writes for a line. A time from 2026 on is the slave's,
// and is left out.
func forwardAsJSON(from *forwardedContainer, text string) string {
	var out strings.Builder
	withoutNow := func(_ []string, a slog.Attr) slog.Attr {
		if a.Value.Kind() == slog.KindTime && a.Value.Time().Year() >= 2026 {
			return slog.Attr{}
		}
		return a
	}
	line := forwardedLine{from: from, stream: "stderr", text: text}
	line.log(slog.New(slog.NewJSONHandler(&out, &slog.HandlerOptions{ReplaceAttr: withoutNow})))
	return strings.TrimSpace(out.String())
}

func TestForwardedLine_KeepsARecordsAttributes(t *testing.T) {
	const (
		slaves = `"function":"f","job":"a","task":"a.2","stream":"stderr"`
		plain  = `{"level":"INFO","msg":"function output",` + slaves + `,"line":`
	)
	for name, c := range map[string]struct{ line, want string }{
		"JSON": {
			`{"time":"2020-01-02T03:04:05.5+08:00","level":"WARN","msg":"slow","function":"f","job":"a","task":"a.2","page":3,"ok":true,"s":0.5,"g":{"job":"x"}}`,
			`{"time":"2020-01-02T03:04:05.5+08:00","level":"WARN","msg":"slow",` + slaves + `,"page":3,"ok":true,"s":0.5,"g":{"job":"x"}}`},
		"JSON without a type of slog": {
			`{"msg":"m","big":18446744073709551615,"none":null,"list":[1,"a"],"empty":{}}`,
			`{"level":"INFO","msg":"m",` + slaves + `,"big":18446744073709551615,"none":null,"list":[1,"a"],"empty":{}}`},
		"text": {
			`time=2020-01-02T03:04:05.000Z level=ERROR+2 msg="no page" function=f job=a task=a.2 g.n=007 err="a \"b\" c=d"`,
			`{"time":"2020-01-02T03:04:05Z","level":"ERROR+2","msg":"no page",` + slaves + `,"g.n":"007","err":"a \"b\" c=d"}`},
		"default handler": {
			`2020/01/02 03:04:05 WARN set x=1 function=f job=a task=a.2 n=7`,
			`{"level":"WARN","msg":"set x=1",` + slaves + `,"n":"7"}`},
		"default handler without task.Logger": {
			`2020/01/02 03:04:05 INFO page done n=7 why="a b"`,
			`{"level":"INFO","msg":"page done",` + slaves + `,"n":"7","why":"a b"}`},
		"forged": {
			`{"level":"TRACE","msg":"m","job":"other","worker":"w","msg":"again","":{"task":"other"}}`,
			`{"level":"INFO","msg":"m",` + slaves + `,"logged_level":"TRACE","logged_job":"other","logged_worker":"w","logged_msg":"again","":{"task":"other"}}`},
		"below the logger's level": {`level=DEBUG msg=m`, ``},
		"plain":                    {`page 3 of 4`, plain + `"page 3 of 4"}`},
		"data":                     {`{"pages":3}`, plain + `"{\"pages\":3}"}`},
		"settings":                 {`a=1 b=2`, plain + `"a=1 b=2"}`},
		"broken JSON":              {`{"msg":"m","n":1`, plain + `"{\"msg\":\"m\",\"n\":1"}`},
	} {
		assert.Equal(t, c.want, forwardAsJSON(&forwardedContainer{function: "f", job: "a", task: "a.2"}, c.line), name)
	}
}

func TestForwardedLine_OfAWarmWorkerNamesItsCall(t *testing.T) {
	got := forwardAsJSON(&forwardedContainer{worker: "w"}, `{"level":"INFO","msg":"m","function":"f","job":"a","task":"a.2","job":"print"}`)
	require.Equal(t, `{"level":"INFO","msg":"m","function":"f","job":"a","task":"a.2","worker":"w","stream":"stderr","logged_job":"print"}`, got)
}

// The last value of a line that was cut would pass for a whole one.
func TestForwardedLine_ThatWasCutStaysALine(t *testing.T) {
	text := ("level=WARN msg=m n=" + strings.Repeat("1", maxForwardedLine))[:maxForwardedLine]
	require.Equal(t, `{"level":"WARN","msg":"function output","stream":"stderr","line":"`+text+`"}`, forwardAsJSON(&forwardedContainer{}, text))
}

func FuzzParseRecord(f *testing.F) {
	f.Add("done", "key", `a "b" c=d`)
	f.Add("", "two words", "")
	f.Add(`{"msg":"m","a":{"b":[1]}}`, "k", "\x00")
	f.Fuzz(func(t *testing.T, message, key, value string) {
		parseRecord(message)
		if key == "" {
			return
		}
		written := slog.NewRecord(time.Unix(1, 0), slog.LevelWarn, message, 0)
		written.AddAttrs(slog.String(key, value))
		var out strings.Builder
		require.NoError(t, slog.NewTextHandler(&out, nil).Handle(t.Context(), written))

		read, ok := parseRecord(strings.TrimSuffix(out.String(), "\n"))
		require.True(t, ok, out.String())
		require.Equal(t, message, read.message)
		require.Len(t, read.attrs, 1)
		require.True(t, read.attrs[0].Equal(slog.String(key, value)), read.attrs)
	})
}
