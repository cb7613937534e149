package auditlog

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/auth/auditstate"
	"github.com/meros-project/meros/offer/access"
)

type hungFile struct {
	back  chan struct{}
	lines int
}

func (f *hungFile) WriteLine([]byte) error {
	<-f.back
	f.lines++
	return nil
}

func (*hungFile) Close() error { return nil }

func TestAudit_HungDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log bytes.Buffer
		disk := &hungFile{back: make(chan struct{})}
		f := &File{cfg: Config{Logger: slog.New(slog.NewTextHandler(&log, nil))}, file: disk}

		began := time.Now()
		const fits = 1 + maxBacklog>>20 // one is being written
		for range fits + 3 {
			f.Audit(access.Record{Principal: strings.Repeat("p", 1<<20)})
		}
		require.Equal(t, writeTimeout, time.Since(began), "only the first caller waits")
		require.ErrorContains(t, f.Close(), "no answer in 5s")
		require.Empty(t, auditstate.Problem(f).Message, "a brief stall")
		time.Sleep(5 * time.Second)
		require.Equal(t, "cannot write its audit log: records are being dropped", auditstate.Problem(f).Message)

		close(disk.back)
		synctest.Wait()
		require.Equal(t, fits, disk.lines)
		require.Contains(t, log.String(), "dropped=3")
		require.Empty(t, auditstate.Problem(f).Message)
	})
}
