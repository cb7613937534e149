package cmdutil

import (
	"io"
	"log/slog"
	"os"

	"github.com/spf13/cobra"
)

// Warnings is the logger of commands that have no --log-level.
func Warnings() *slog.Logger {
	return slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelWarn}))
}

// LogFlags are those of every long-running command.
type LogFlags struct {
	Level       string
	NonBlocking bool // see logWriter
}

func (f *LogFlags) Add(cmd *cobra.Command) {
	cmd.Flags().StringVar(&f.Level, "log-level", "info", "`level` of the log on standard error: debug, info, warn or error")
}

func (f *LogFlags) Logger() (*slog.Logger, error) {
	log, _, err := f.Leveled()
	return log, err
}

// Leveled is logger with a level that can be changed.
func (f *LogFlags) Leveled() (*slog.Logger, *slog.LevelVar, error) {
	level := &slog.LevelVar{}
	if err := level.UnmarshalText([]byte(f.Level)); err != nil {
		return nil, nil, BadFlag("log-level", f.Level, "must be debug, info, warn or error")
	}
	out := io.Writer(os.Stderr)
	if f.NonBlocking {
		out = &logWriter{out: out}
	}
	return slog.New(slog.NewTextHandler(out, &slog.HandlerOptions{Level: level, ReplaceAttr: omitEmpty})), level, nil
}

// omitEmpty leaves out log fields that are nil or empty text, including typed strings such as IDs.
func omitEmpty(_ []string, a slog.Attr) slog.Attr {
	if kind := a.Value.Kind(); kind != slog.KindString && kind != slog.KindAny {
		return a
	}
	if a.Value.Any() == nil || a.Value.String() == "" {
		return slog.Attr{}
	}
	return a
}
