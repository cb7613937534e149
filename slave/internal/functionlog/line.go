package functionlog

import (
	"cmp"
	"context"
	"encoding/json"
	"log/slog"
	"strconv"
	"strings"

	"github.com/meros-project/meros/internal/base/lazy"
)

// A forwardedLine is a line of a function's output on its way to Config.FunctionLog.
type forwardedLine struct {
	from         *forwardedContainer
	stream, text string
}

// log takes the level from the line. In a warm worker only the line itself can name its call.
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
	add("line", line.text)
	level := slog.LevelInfo
	_ = level.UnmarshalText([]byte(said.Level)) // it stays if the line has none
	to.LogAttrs(context.Background(), level, "function output", attrs...)
}

// logFields are what a line of task.Logger says about itself.
type logFields struct{ Level, Function, Job, Task string }

const logValue = `("(?:[^"\\]|\\.)*"|\S+)`

var (
	// textLevel matches the start of a line of slog's default or text handler.
	textLevel = lazy.Regexp(`^(?:\S+ \S+ |time=\S+ level=|level=)(DEBUG|INFO|WARN|ERROR)\b`)
	textCall  = lazy.Regexp(` function=` + logValue + ` job=` + logValue + ` task=` + logValue)
)

// parseLogLine reads the formats of slog's own handlers. Fields that it does not find are empty.
func parseLogLine(text string) (f logFields) {
	if strings.HasPrefix(text, "{") {
		_ = json.Unmarshal([]byte(text), &f) // it keeps the fields of the right type
		return f
	}
	if m := textLevel().FindStringSubmatch(text); m != nil {
		f.Level = m[1]
	}
	if m := textCall().FindStringSubmatch(text); m != nil {
		f.Function, f.Job, f.Task = unquoteLogValue(m[1]), unquoteLogValue(m[2]), unquoteLogValue(m[3])
	}
	return f
}

func unquoteLogValue(value string) string {
	if plain, err := strconv.Unquote(value); err == nil && value[0] == '"' {
		return plain
	}
	return value
}
