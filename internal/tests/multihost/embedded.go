//go:build linux

package multihost

import (
	"context"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/meros-project/meros/internal/testutil/stall"
)

// RunEmbedded injects the faults of package stall into embedded nodes, each in its own network
// namespace. Empty rows means all but "busy", and "link", which package partial runs. It judges
// outcomes, not speed: every call must get exactly one result, and none may fail.
func RunEmbedded(ctx context.Context, rows []string, out io.Writer) error {
	if len(rows) == 0 {
		rows = slices.DeleteFunc(stall.Rows(), func(row string) bool { return row == "busy" || row == "link" })
	}
	began := time.Now()
	for _, row := range rows {
		printf := func(format string, args ...any) {
			fmt.Fprintf(out, "%6.1fs  %s: %s\n", time.Since(began).Seconds(), row, fmt.Sprintf(format, args...))
		}
		figures, err := stall.RunOnHosts(ctx, row, printf)
		if err != nil {
			return err
		}
		for _, f := range figures {
			printf("%s=%.2f", f.Key, f.Value)
			if f.Key == stall.BadSlaveFailed && f.Value > 0 {
				return fmt.Errorf("row %s: %.0f calls have failed although two slaves work", row, f.Value)
			}
		}
	}
	return nil
}
