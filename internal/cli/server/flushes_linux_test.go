package server

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/disktest"
)

func TestFlushes_BackupKey(t *testing.T) {
	disktest.Trace(t, func(r *disktest.Recorder) {
		_, err := writeNewBackupKey(r.Path("key"))
		require.NoError(t, err)
		r.RequireFlushed()
	})
}

func TestFlushes_DoctorTimesTheDisk(t *testing.T) {
	disktest.Trace(t, func(r *disktest.Recorder) {
		_, err := timeFlush(r.Dir)
		require.NoError(t, err)
		r.RequireOrder("write .meros-doctor-*", "flush .meros-doctor-*")
	})
}
