package server

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"strings"

	"github.com/meros-project/meros/internal/host/cgrouptree"
	"github.com/meros-project/meros/internal/host/services"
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

// absorb takes the first attribute of a log record, and reports whether the banner covers the record.
func (r *isolationReport) absorb(first slog.Attr) bool {
	switch first.Key {
	case "isolators":
		r.isolators = strings.Split(first.Value.String(), ",")
	case "hidden":
		r.hidden = strings.Split(first.Value.String(), ",")
	case "missing":
		r.unconfinedFetcher = true
	default: // the banner says that names need root, but not why root may lack them
		err, isError := first.Value.Any().(error)
		return isError && os.Geteuid() != 0 && errors.Is(err, services.Supported())
	}
	return true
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
	for first := range record.Attrs {
		if h.report.absorb(first) {
			record.Level = slog.LevelDebug
		}
		break
	}

	if !h.next.Enabled(ctx, record.Level) {
		return nil
	}
	return h.next.Handle(ctx, record)
}

func (h isolationHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return isolationHandler{h.next.WithAttrs(attrs), h.report}
}

func (h isolationHandler) WithGroup(name string) slog.Handler {
	return isolationHandler{h.next.WithGroup(name), h.report}
}
