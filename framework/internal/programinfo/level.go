package programinfo

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"strings"
)

// Levels is the response of /logging: the lowest level that a logger writes.
func Levels(log *slog.Logger) map[string]string {
	for _, l := range []slog.Level{slog.LevelDebug, slog.LevelInfo, slog.LevelWarn, slog.LevelError} {
		if log.Enabled(context.Background(), l) {
			return map[string]string{"ROOT": l.String()}
		}
	}
	return map[string]string{"ROOT": "OFF"}
}

// SetLevel applies the body of a POST to /logging, such as {"level": "debug"}.
func SetLevel(level *slog.LevelVar, body []byte) error {
	if level == nil {
		return errors.New("the level of this program's log cannot be changed while it runs")
	}
	var q struct {
		Level    string `json:"level"`
		Logger   string `json:"logger"`
		Duration *int   `json:"durationSeconds"`
	}
	d := json.NewDecoder(bytes.NewReader(body))
	d.DisallowUnknownFields()
	if err := d.Decode(&q); err != nil {
		return fmt.Errorf("the body must be like {\"level\": \"debug\"}: %w", err)
	}
	var to slog.Level
	switch {
	case q.Logger != "" && !strings.EqualFold(q.Logger, "ROOT"):
		return fmt.Errorf("logger is %.40q, must be ROOT, the only logger", q.Logger)
	case q.Duration != nil:
		return errors.New("durationSeconds is set, must be absent: the level stays until it is changed again")
	case to.UnmarshalText([]byte(q.Level)) != nil:
		return fmt.Errorf("level is %.40q, must be debug, info, warn or error", q.Level)
	}
	level.Set(to)
	return nil
}
