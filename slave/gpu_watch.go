package slave

import (
	"context"
	"time"

	"github.com/meros-project/meros/internal/base/retry"
	"github.com/meros-project/meros/offer"
)

const gpuCheckEvery = 2 * time.Second

// watchGPUs lists a problem while tasks cannot use the slave's GPUs, until their devices are found.
func (s *Slave) watchGPUs(ctx context.Context) {
	if s.lateGPUs == nil {
		return
	}
	for reported := ""; ctx.Err() == nil; retry.Sleep(ctx, gpuCheckEvery) {
		found, err := s.lateGPUs.Discover()
		p := offer.Problem{Code: "slave-gpus-missing", Severity: offer.SeverityWarning,
			Advice: "Have the vendor's tool, such as nvidia-ctk cdi generate, write a spec to /etc/cdi. The slave needs no restart."}
		if err != nil {
			p.Message = "offers GPUs but cannot give tasks their devices: " + err.Error()
		}
		if p.Message != reported {
			s.report.SetProblem(p) // without a message, this clears it
			reported = p.Message
		}
		if found {
			s.cfg.Logger.Info("found the GPUs' devices")
			return
		}
	}
}
