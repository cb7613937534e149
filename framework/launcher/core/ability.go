package core

import (
	"strings"

	"github.com/meros-project/meros/internal/base/jobvars"
	"github.com/meros-project/meros/offer"
)

// slaveNeeds returns what the task will ask of its slave, with all that the launcher adds to it.
func (t *Task) slaveNeeds() offer.Needs {
	needs := t.Task.Needs()
	// These came with files. The offers of a master of release 4 say only whether a slave has those.
	fillsVolumes := t.VolumesOnly && t.Slave == ""
	if t.Task.Private() || t.Process != nil || fillsVolumes {
		needs.Abilities |= offer.AbilityFiles
	}
	if c := t.Task.Command; c != nil && c.Value == jobvars.SlurmAgent {
		needs.Abilities |= offer.AbilitySlurm
	}
	if t.resident() && !t.choosesMachines() {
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

// supportOf returns which tasks the slave of an offer can run, also if an older master has made it.
func supportOf(o *offer.Offer) offer.Support {
	support := o.Support
	if o.OldSlave {
		support.Lacks |= offer.AbilityFiles
	}
	return support
}
