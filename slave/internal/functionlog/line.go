package functionlog

import (
	"cmp"
	"context"
	"encoding/json"
	"log/slog"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/meros-project/meros/internal/base/lazy"
)

// A forwardedLine is a line of a function's output on its way to Config.FunctionLog.
type forwardedLine struct {
	from         *forwardedContainer
	stream, text string
}

// log forwards the line as a record. In a warm worker only the line itself can name its call.
func (line forwardedLine) log(to *slog.Logger) {
	c, said := line.from, parseLogLine(line.text)
	var attrs []slog.Attr
	add := func(key, value string) {
		if value != "" {
			attrs = append(attrs, slog.String(key, value))
		}
	}
	add("function", cmp.Or(c.function, said.Function))
	add("job", cmp.Or(c.job, said.Job))
	add("task", cmp.Or(c.task, said.Task))
	add("worker", c.worker)
	add("stream", line.stream)

	own, isRecord := record{}, false
	if isWhole := len(line.text) < maxForwardedLine; isWhole {
		own, isRecord = parseRecord(line.text)
	}
	if !isRecord {
		own = record{message: "function output"}
		_ = own.level.UnmarshalText([]byte(said.Level)) // it stays INFO if the line has none
		add("line", line.text)
	}

	ctx := context.Background()
	if !to.Enabled(ctx, own.level) {
		return
	}
	if own.time.IsZero() {
		own.time = time.Now()
	}
	forwarded := slog.NewRecord(own.time, own.level, own.message, 0)
	forwarded.AddAttrs(attrs...)
	forwarded.AddAttrs(withoutClashes(own.attrs, attrs)...)
	_ = to.Handler().Handle(ctx, forwarded) // a Logger would set the time itself
}

// reservedKeys belong to the slave and to slog, so that a function cannot pose as another.
var reservedKeys = []string{"function", "job", "task", "worker", "stream", "line",
	slog.TimeKey, slog.LevelKey, slog.MessageKey, slog.SourceKey}

// withoutClashes drops a record's attributes that repeat the slave's, and renames its other ones that
// have a reserved key.
func withoutClashes(own, slaves []slog.Attr) (kept []slog.Attr) {
	for _, a := range own {
		if slices.ContainsFunc(slaves, a.Equal) {
			continue
		}
		if slices.Contains(reservedKeys, a.Key) {
			a.Key = "logged_" + a.Key
		}
		kept = append(kept, a)
	}
	return kept
}

// logFields are what a line of task.Logger says about itself.
type logFields struct{ Level, Function, Job, Task string }

const (
	// logWord is a key or a value. slog quotes those with a space, a quote or an equals sign.
	logWord = `(?:"(?:[^"\\]|\\.)*"|[^\s"=]+)`
	logAttr = logWord + `=` + logWord
	logCall = `function=(` + logWord + `) job=(` + logWord + `) task=(` + logWord + `)`
)

var (
	// textLevel matches the start of a line of slog's default or text handler.
	textLevel = lazy.Regexp(`^(?:\S+ \S+ |time=\S+ level=|level=)(DEBUG|INFO|WARN|ERROR)\b`)
	// leadingCall reads a line of the text handler, which has only attributes.
	leadingCall = lazy.Regexp(`^(?:` + logAttr + ` )*?` + logCall)
	// trailingCall reads a line of the default handler from its end, because the message is not quoted.
	trailingCall = lazy.Regexp(`^.* ` + logCall + `(?: ` + logAttr + `)*$`)
	// cutCall reads such a line that was cut within a later attribute.
	cutCall = lazy.Regexp(`^[^"]* ` + logCall)
)

// parseLogLine reads the formats of slog's own handlers. Fields that it does not find are empty.
func parseLogLine(text string) (f logFields) {
	if strings.HasPrefix(text, "{") {
		return parseJSONLine(text)
	}
	if m := textLevel().FindStringSubmatch(text); m != nil {
		f.Level = m[1]
	}
	if m := findCall(text); m != nil {
		f.Function, f.Job, f.Task = unquoteLogValue(m[1]), unquoteLogValue(m[2]), unquoteLogValue(m[3])
	}
	return f
}

// findCall finds the attributes of task.Logger, and not their likeness in a message or a value.
func findCall(text string) []string {
	if !strings.Contains(text, " task=") {
		return nil
	}
	if m := leadingCall().FindStringSubmatch(text); m != nil {
		return m
	}
	if m := trailingCall().FindStringSubmatch(text); m != nil {
		return m
	}
	return cutCall().FindStringSubmatch(text)
}

// parseJSONLine takes the first value of each key: a record may have a "job" of its own.
func parseJSONLine(text string) (f logFields) {
	fields := map[json.Token]*string{"level": &f.Level, "function": &f.Function, "job": &f.Job, "task": &f.Task}
	d := json.NewDecoder(strings.NewReader(text))
	_, _ = d.Token() // the opening brace
	for d.More() {
		var value any
		key, err := d.Token()
		if err != nil || d.Decode(&value) != nil {
			break
		}
		if field := fields[key]; field != nil && *field == "" {
			*field, _ = value.(string)
		}
	}
	return f
}

func unquoteLogValue(value string) string {
	if plain, err := strconv.Unquote(value); err == nil && value[0] == '"' {
		return plain
	}
	return value
}
