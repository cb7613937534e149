//go:build unix

package supervisor

import (
	"bytes"
	"fmt"
	"os"
	"time"

	"github.com/meros-project/meros/internal/proto/stream"
	"github.com/meros-project/meros/offer"
)

const (
	// maxCheckOutput is how much of a failed check's output reaches the task's stderr.
	maxCheckOutput = 2 << 10
	// checkRepeatPause is how long the same report is left out, so that it does not bury the task's own errors.
	checkRepeatPause = time.Minute
)

// readCheckOutput reads all that a check prints, and returns its end.
func (t *taskStreams) readCheckOutput(from *os.File) (tail []byte) {
	meter := outputMeter{cost: &t.cost, began: time.Now()}
	defer meter.stop()

	readOutput(from, maxReadBytes, func(b []byte) bool {
		tail = append(tail, b...)
		if extra := len(tail) - maxCheckOutput; extra > 0 {
			tail = append(tail[:0], tail[extra:]...)
		}
		meter.afterRead()
		return true
	})
	return tail
}

// reportCheck writes a failed check's output to the task's stderr. The output may hold secrets, so it
// is no part of the check's result, which more people can read.
func (t *taskStreams) reportCheck(exit offer.Exit, output []byte) {
	output = bytes.TrimSpace(output)
	if exit.Success() || len(output) == 0 {
		return
	}
	report := fmt.Appendf(nil, "meros: a check of this task failed (%v). Its output ended with:\n%s\n", exit, output)

	t.logMu.Lock()
	defer t.logMu.Unlock()
	isRepeat := bytes.Equal(report, t.lastReport) && time.Since(t.lastReportAt) < checkRepeatPause
	if t.stderr == nil || isRepeat {
		return
	}
	t.lastReport = report
	t.lastReportAt = time.Now()

	if t.stderr.size > 0 && !t.stderr.atLineStart {
		report = append([]byte{'\n'}, report...)
	}
	_, _ = t.stderr.Write(report)
	if t.terminal == nil {
		t.publish(stream.Stderr, report)
	}
}
