package slave

import (
	"slices"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/host/supervisor"
)

// program describes the host program's features, functions and build to the master.
func (s *Slave) program() *message.Program {
	features := message.AllFeatures
	if !s.network.Filters() {
		features &^= message.FeatureFilter
	}
	if !s.offersTunnels() {
		features &^= message.FeatureTunnel
	}
	if !supervisor.Entered() { // a runtime of the user's own may have any function
		return &message.Program{Unlisted: true, Features: features, Lends: s.cfg.Lend, Release: message.Release}
	}
	p := &message.Program{Functions: supervisor.Functions(), Features: features, Lends: s.cfg.Lend, Release: message.Release}
	if len(p.Functions) == 0 {
		return p
	}
	var err error
	if p.Build, err = supervisor.Build(); err != nil {
		s.cfg.Logger.Warn("failed to identify the program's build; warm workers may keep running old code after a deploy", "err", err)
	}
	tooLong := func(name string) bool { return len(name) > message.MaxFunctionBytes }
	if len(p.Functions) > message.MaxFunctions || slices.ContainsFunc(p.Functions, tooLong) {
		p.Functions, p.Unlisted = nil, true
	}
	return p
}
