package slave

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/meros-project/meros/internal/auth/auditstate"
	"github.com/meros-project/meros/internal/base/retry"
	"github.com/meros-project/meros/internal/core/slavecore"
	"github.com/meros-project/meros/slave/internal/workdir"
)

const (
	selfCheckEvery = time.Second
	diskProbeEvery = 4 * time.Second
	slowWrite      = time.Second
)

// selfCheck collects the measurements that internal/core/slavecore/self_check.go judges. Whatever
// can block on the disk has its own goroutine, and never holds mu meanwhile.
type selfCheck struct {
	mu             sync.Mutex
	last           slavecore.Checked
	journal, probe pendingWrite
}

// A pendingWrite ages by ticks and not by the clock, so that a pause of the process is no stall.
type pendingWrite struct {
	inFlight bool
	ticks    int
}

func (w *pendingWrite) tick() (age time.Duration) {
	if !w.inFlight {
		return 0
	}
	w.ticks++
	return time.Duration(w.ticks-1) * selfCheckEvery
}

// mark records the start or the end of a write.
func (c *selfCheck) mark(w *pendingWrite, inFlight bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	*w = pendingWrite{inFlight: inFlight}
}

// measured changes some measurements, and passes all to the core. Any goroutine may call it.
func (s *Slave) measured(change func(*slavecore.Checked)) {
	s.self.mu.Lock()
	defer s.self.mu.Unlock()
	change(&s.self.last)
	s.loop.Complete(s.self.last)
}

// watchWrites reports the age of the writes in flight, and repeated failures, until ctx ends.
func (s *Slave) watchWrites(ctx context.Context) {
	for retry.Sleep(ctx, selfCheckEvery); ctx.Err() == nil; retry.Sleep(ctx, selfCheckEvery) {
		s.measured(func(m *slavecore.Checked) { m.Writing = max(s.self.journal.tick(), s.self.probe.tick()) })
		s.repeats.publish(s.masterAddress() != "", s.report.SetProblem)
		s.repeats.reportChange(auditstate.Problem(s.cfg.Auditor), s.report.SetProblem)
	}
}

// probeDisk flushes a byte now and then, so that an idle slave notices a bad disk too.
func (s *Slave) probeDisk(ctx context.Context) {
	path := filepath.Join(filepath.Dir(s.workDir.Journal()), "probe")
	slow := 0
	for retry.Sleep(ctx, diskProbeEvery); ctx.Err() == nil; {
		began := time.Now()
		s.self.mark(&s.self.probe, true)
		err := flushByte(path)
		s.self.mark(&s.self.probe, false)
		slow++
		if time.Since(began) <= slowWrite {
			slow = 0
		}
		s.measured(func(m *slavecore.Checked) {
			m.SlowWrites, m.WriteError = slow, ""
			if err != nil && !(workdir.IsDiskFull(err) && m.Free < m.MinFree) { // that is reported already
				m.WriteError = err.Error()
			}
		})
		retry.Sleep(ctx, diskProbeEvery-time.Since(began))
	}
}

func flushByte(path string) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	_, err = f.Write([]byte{'\n'})
	return errors.Join(err, f.Sync(), f.Close())
}
