package mastercore

import (
	"slices"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer"
)

func (s *slave) build() string {
	if s.program == nil {
		return ""
	}
	return s.program.Build
}

// supports reports whether the slave has announced all of the features.
func (s *slave) supports(f message.Features) bool {
	return s.program != nil && s.program.Features&f == f
}

// boundedProgram returns p, or nil if it breaks the limits.
func boundedProgram(p *message.Program) *message.Program {
	const maxBuild = 32
	if p == nil || len(p.Build) > maxBuild || p.Build != "" && offer.ValidateID("build", p.Build) != nil ||
		len(p.Functions) > message.MaxFunctions || !slices.IsSorted(p.Functions) ||
		slices.ContainsFunc(p.Functions, func(name string) bool { return len(name) > message.MaxFunctionBytes }) {
		return nil
	}
	return p
}
