package server

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"strings"

	"github.com/meros-project/meros/internal/host/cgrouptree"
)

// The messages in which a starting slave reports its isolation.
const (
	isolatorsMessage = "tasks are isolated by"
	fetcherMessage   = "the URI fetcher runs with reduced confinement"
	discoveryMessage = "tasks on this slave cannot reach services by name"
	hiddenMessage    = "hiding the user's files from tasks; --show-path or Namespace.Shown shows a path"
)

// maxBannerPaths bounds the hidden paths that the banner names.
const maxBannerPaths = 3

// An isolationReport is what the slave of meros dev has logged about its isolation. It is complete
// once the node is ready.
type isolationReport struct {
	isolators         []string
	unconfinedFetcher bool
	hidden            []string // the user's paths that tasks cannot open
}

// capture returns a logger that fills in the report, and lowers the slave's messages about
// isolation to the debug level. They are long, and the banner sums them up.
func (r *isolationReport) capture(log *slog.Logger) *slog.Logger {
	return slog.New(isolationHandler{log.Handler(), r})
}

// banner returns the banner's lines about isolation.
func (r *isolationReport) banner() string {
	has := func(isolator string) bool { return slices.Contains(r.isolators, isolator) }
	aspects := []struct {
		name     string
		isolated bool
	}{
		{"cpu and memory", has("cgroup") && cgrouptree.Detect() == nil}, // the isolator may lack a controller
		{"user", os.Geteuid() == 0},
		{"processes", has("namespace")},
		{"mounts", has("namespace")},
		{"disk space", has("disk")},
		{"downloads", !r.unconfinedFetcher},
	}

	var isolated, shared []string
	for _, a := range aspects {
		if a.isolated {
			isolated = append(isolated, a.name)
		} else {
			shared = append(shared, a.name)
		}
	}
	if len(isolated) == 0 {
		isolated = []string{"nothing"}
	}

	lines := fmt.Sprintf("  isolated  %s\n", strings.Join(isolated, ", "))
	if len(shared) > 0 {
		lines += fmt.Sprintf("            not isolated: %s; for the reasons, run meros doctor\n", strings.Join(shared, ", "))
	}
	if len(r.hidden) > 0 {
		paths := strings.Join(r.hidden[:min(len(r.hidden), maxBannerPaths)], ", ")
		if more := len(r.hidden) - maxBannerPaths; more > 0 {
			paths += fmt.Sprintf(" and %d more (--log-level debug lists them)", more)
		}
		lines += fmt.Sprintf("  hidden    from tasks: %s; --show-path shows a path\n", paths)
	}
	return lines
}

type isolationHandler struct {
	next   slog.Handler
	report *isolationReport
}

// Enabled admits the info level whatever --log-level says, because the report needs it.
func (h isolationHandler) Enabled(ctx context.Context, level slog.Level) bool {
	return level >= slog.LevelInfo || h.next.Enabled(ctx, level)
}

func (h isolationHandler) Handle(ctx context.Context, record slog.Record) error {
	switch record.Message {
	case isolatorsMessage:
		record.Level = slog.LevelDebug
		h.report.isolators = listAttr(record, "isolators")
	case hiddenMessage:
		record.Level = slog.LevelDebug
		h.report.hidden = listAttr(record, "hidden")
	case fetcherMessage:
		record.Level = slog.LevelDebug
		h.report.unconfinedFetcher = true
	case discoveryMessage:
		if os.Geteuid() != 0 { // the banner gives this reason, but not those that root can meet
			record.Level = slog.LevelDebug
		}
	}

	if !h.next.Enabled(ctx, record.Level) {
		return nil
	}
	return h.next.Handle(ctx, record)
}

// listAttr returns the items of a record's comma-separated attribute.
func listAttr(record slog.Record, key string) []string {
	for attr := range record.Attrs {
		if attr.Key == key {
			return strings.Split(attr.Value.String(), ",")
		}
	}
	return nil
}

func (h isolationHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return isolationHandler{h.next.WithAttrs(attrs), h.report}
}

func (h isolationHandler) WithGroup(name string) slog.Handler {
	return isolationHandler{h.next.WithGroup(name), h.report}
}
