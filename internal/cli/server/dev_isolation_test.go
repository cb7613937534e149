package server

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestIsolationReport_MovesHiddenPathsToTheBanner(t *testing.T) {
	for paths, want := range map[string]string{
		"/home/ann":   "  hidden    from tasks: /home/ann; --show-path shows a path\n",
		"/a,/b,/c":    ": /a, /b, /c; ",
		"/a,/b,/c,/d": ": /a, /b, /c and 1 more (--log-level debug lists them); ",
	} {
		var report isolationReport
		var logged strings.Builder
		assert.NotContains(t, report.banner(), "hidden")

		report.capture(slog.New(slog.NewTextHandler(&logged, nil))).Info("any words", "hidden", paths)
		assert.Empty(t, logged.String())
		assert.Contains(t, report.banner(), want)
	}
}
