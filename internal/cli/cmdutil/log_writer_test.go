package cmdutil

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

type frozenFile struct {
	thawed chan struct{}
	text   strings.Builder
}

func (f *frozenFile) Write(b []byte) (int, error) {
	<-f.thawed
	return f.text.Write(b)
}

func TestLogWriter_WaitsOnceForAHungDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		file := &frozenFile{thawed: make(chan struct{})}
		w, began := &logWriter{out: file}, time.Now()
		for _, line := range []string{"first", "queued", strings.Repeat("#", maxLogBacklog), "lost", "lost"} {
			fmt.Fprintln(w, line)
		}
		require.Equal(t, logWriteTimeout, time.Since(began))
		close(file.thawed)
		synctest.Wait()
		fmt.Fprintln(w, "last")
		require.Regexp(t, "^first\nqueued\n\n.* lines=2\nlast\n$", strings.ReplaceAll(file.text.String(), "#", ""))
	})
}
