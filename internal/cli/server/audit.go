package server

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/meros-project/meros/internal/base/shareddir"
	"github.com/meros-project/meros/internal/base/silence"
	"github.com/meros-project/meros/internal/cli/cmdutil"
	"github.com/meros-project/meros/offer/access"
	"github.com/meros-project/meros/offer/access/auditlog"
)

// auditFlags configure a server's audit log.
type auditFlags struct {
	path       string
	size, keep int
}

func (f *auditFlags) add(cmd *cobra.Command) {
	cmd.Flags().StringVar(&f.path, "audit-log", "", "`file` that gets a JSON line for each change, each access to a task and each denial; none by default")
	cmd.Flags().IntVar(&f.size, "audit-log-size", 100, "size in `MiB` at which the audit log is rotated")
	cmd.Flags().IntVar(&f.keep, "audit-log-keep", 10, "`number` of rotated audit logs to keep")
}

// open returns the auditor, which is nil without --audit-log, and a function that closes it.
func (f *auditFlags) open(log *slog.Logger) (access.Auditor, func(), error) {
	switch {
	case f.path == "":
		return nil, func() {}, nil
	case f.size < 1 || f.size > 1<<20:
		return nil, nil, cmdutil.BadFlag("audit-log-size", strconv.Itoa(f.size), "must be from 1 to 1048576")
	case f.keep < 1 || f.keep > 1000:
		return nil, nil, cmdutil.BadFlag("audit-log-keep", strconv.Itoa(f.keep), "must be from 1 to 1000")
	}
	// The log may be in a work directory that does not exist yet. Tasks must pass through a slave's.
	dir := filepath.Dir(f.path)
	ctx, cancel := silence.Limit(context.Background(), 2*time.Second)
	defer cancel()
	_, err := shareddir.Do(ctx, dir, func(context.Context) (any, error) { return nil, os.MkdirAll(dir, 0o711) })
	if err != nil && !shareddir.IsSilent(err) {
		return nil, nil, cmdutil.BadFlag("audit-log", f.path, err.Error())
	}
	file, err := auditlog.Open(auditlog.Config{Path: f.path, MaxSize: int64(f.size) << 20, Keep: f.keep, Logger: log})
	if err != nil {
		return nil, nil, cmdutil.BadFlag("audit-log", f.path, err.Error())
	}
	return file, func() {
		if err := file.Close(); err != nil {
			log.Error("failed to close the audit log", "err", err)
		}
	}, nil
}
