package cmdutil

import (
	"fmt"
	"time"

	"github.com/meros-project/meros/master/client"
)

// BackupProgress describes the backup that is being written, and is empty if there is none.
func BackupProgress(b client.BackupStatus) string {
	if b.Began.IsZero() {
		return ""
	}
	text := fmt.Sprintf("writing a backup for %v", max(0, time.Since(b.Began)).Round(time.Second))
	if b.FilesTotal > 0 {
		text += fmt.Sprintf(": %d of %d files", b.FilesDone, b.FilesTotal)
	}
	return text
}
