package slave

import (
	"os"
	"os/user"
	"slices"

	"github.com/meros-project/meros/internal/auth/ca"
	"github.com/meros-project/meros/internal/base/jobvars"
	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/offer"
)

// isolationAbilities says which ability a slave lacks without each feature of its isolators.
var isolationAbilities = map[isolation.Feature]offer.Abilities{
	isolation.FeatureLimits:   offer.AbilityLimits,
	isolation.FeatureDiskIO:   offer.AbilityDiskIO,
	isolation.FeatureImage:    offer.AbilityImage,
	isolation.FeatureRootfs:   offer.AbilityImage,
	isolation.FeatureNetwork:  offer.AbilityNetwork,
	isolation.FeatureBridge:   offer.AbilityBridge,
	isolation.FeatureVolumes:  offer.AbilityMounts,
	isolation.FeatureHostname: offer.AbilityHostname,
}

// hostSupport tells the master which tasks the chain is sure to refuse, so that none is placed here.
func (c Config) hostSupport(chain isolation.Chain) (support offer.Support) {
	enforced := chain.Enforces()
	for feature, ability := range isolationAbilities {
		if !slices.Contains(enforced, feature) {
			support.Lacks |= ability
		}
	}
	// A replica's slave shares its credentials with a master, and only a mount namespace hides them.
	if replicas := ca.Of(c.TLS).Replicas(); replicas != nil && !replicas.TrustsTenants && support.Lacks&offer.AbilityMounts != 0 {
		support.Lacks |= offer.AbilityTenants
	}
	if !jobvars.HasSlurmAgent {
		support.Lacks |= offer.AbilitySlurm
	}
	switch uid := os.Geteuid(); {
	case c.Isolation != nil: // it chooses users by its own rules
	case uid == 0 && !c.Process.AllowRoot:
		support.Lacks |= offer.AbilityRoot
	case uid > 0:
		support.Lacks |= offer.AbilitySwitchUser | offer.AbilityRoot
		support.UID = uint32(uid)
		if u, err := user.Current(); err == nil {
			support.User = u.Username
		}
	}
	return support
}
