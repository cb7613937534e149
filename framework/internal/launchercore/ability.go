package launchercore

import (
	"strings"

	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/internal/base/jobvars"
	"github.com/meros-project/meros/offer"
)

// slaveNeeds returns what the task will ask of its slave, with all that the launcher adds to it.
func slaveNeeds(t *core.Task) offer.Needs {
	needs := t.Task.Needs()
	if c := t.Task.Command; c != nil && c.Value == jobvars.SlurmAgent {
		needs.Abilities |= offer.AbilitySlurm
	}
	if isResident(t) && !choosesMachines(t) {
		needs.Abilities |= offer.AbilityPermanent
	}
	for _, v := range t.Volumes {
		needs.Abilities |= offer.AbilityVolumes
		if strings.HasPrefix(v.Path, "/") {
			needs.Abilities |= offer.AbilityMounts
		}
	}
	return needs
}

func (k *class) requires(a offer.Abilities) bool { return k.needs.Abilities&a != 0 }
