package cgrouptree

import (
	"slices"

	"github.com/meros-project/meros/internal/base/jobvars"
	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/offer"
)

// recordOOMPolicy remembers a new or recovered container that asks to outlive an OOM kill. A borrower
// cannot: it must give back all of its memory.
func (i *Isolator) recordOOMPolicy(g group, spec *isolation.Spec) {
	request := offer.Variable{Name: jobvars.OOMKill, Value: jobvars.OneProcess}
	if !spec.Borrowed && spec.Command != nil && slices.Contains(spec.Command.Environment, request) {
		i.oomSurvivors.Store(g.name, true)
	}
}

func (i *Isolator) survivesOOM(g group) bool {
	_, survives := i.oomSurvivors.Load(g.name)
	return survives
}
