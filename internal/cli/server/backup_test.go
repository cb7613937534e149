package server

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/master/client"
)

func TestShowBackupProgress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		answers := []client.BackupStatus{{}, {Began: began}, {Began: began, FilesDone: 7, FilesTotal: 90}}
		var out strings.Builder
		stop := showBackupProgress(t.Context(), func(context.Context) (next client.BackupStatus, _ error) {
			next, answers = answers[0], answers[1:]
			return next, nil
		}, &out)
		time.Sleep(16 * time.Second)
		stop()
		require.Equal(t, "writing a backup for 10s\nwriting a backup for 15s: 7 of 90 files\n", out.String())
	})
}
