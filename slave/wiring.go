package slave

import (
	"context"
	"path/filepath"

	"github.com/meros-project/meros/slave/internal/probes"
	"github.com/meros-project/meros/slave/internal/sandboxfiles"
)

// The packages below internal know neither Slave nor Config. This file gives each what it needs.

func (s *Slave) newFileReader() *sandboxfiles.Reader {
	return &sandboxfiles.Reader{Dir: func() string {
		id, dir := s.ID(), s.serving.Load()
		if dir == nil || id == "" {
			return ""
		}
		return filepath.Join(*dir, "slaves", string(id))
	}}
}

func (s *Slave) newProber(ctx context.Context) *probes.Prober {
	return probes.New(ctx, probes.Options{
		Log:             s.cfg.Logger,
		Report:          s.report,
		Runner:          s.runners.unwrapped,
		CheckPort:       s.checkProbePort,
		ReportListeners: s.reportListeners,
	})
}
