package message

import "github.com/meros-project/meros/offer"

// Features is the set of capabilities that a slave announces in its Program. The bits travel on the
// wire and are append-only.
type Features uint64

const (
	// FeatureResizeVolume means that the slave applies GROW_VOLUME and SHRINK_VOLUME.
	FeatureResizeVolume Features = 1 << iota
	// FeatureFilter means that the slave filters connections to private tasks, and so can run them.
	FeatureFilter
	// FeatureFiles means that the slave transfers Task.Files, and sends the signal of Task.Warning.
	FeatureFiles
	// FeatureDeepOutputs means that the slave expands ** in the patterns of outputs.
	FeatureDeepOutputs
	// FeatureDestroyEmpty means that the slave applies DESTROY_EMPTY.
	FeatureDestroyEmpty
	// FeatureDiskIO means that the slave enforces Task.DiskIO, or says in Program.Host that it cannot.
	FeatureDiskIO
	// FeatureTunnel means that the slave answers DialBack.
	FeatureTunnel
	// FeatureUse means that the slave answers UseQuery, and sends Pong.Use.
	FeatureUse
	// FeatureRelabel means that the slave applies RELABEL.
	FeatureRelabel
	// FeatureRunners means that the slave obeys Task.Runner, and lists its runners in Program.Host.
	FeatureRunners
	// FeaturePrincipal means that the slave gets certificates for Task.Principal.
	FeaturePrincipal
	// FeatureFailedOutputs means that the slave obeys Files.OutputsOnFailure.
	FeatureFailedOutputs

	// AllFeatures are those of this release, which real and simulated slaves announce. It stays last.
	AllFeatures Features = 1<<iota - 1
)

// featureAbilities has the features on which placement depends.
var featureAbilities = [...]struct {
	feature Features
	ability offer.Abilities
}{
	{FeatureFilter, offer.AbilityPrivate},
	{FeatureFiles, offer.AbilityFiles},
	{FeatureDeepOutputs, offer.AbilityDeepOutputs},
	{FeatureDiskIO, offer.AbilityDiskIO},
	{FeatureRunners, offer.AbilityRunner},
	{FeaturePrincipal, offer.AbilityPrincipal},
	{FeatureFailedOutputs, offer.AbilityFailedOutputs},
}

// Support returns which tasks the slave can run. A nil Program is a slave without any feature.
func (p *Program) Support() offer.Support {
	if p == nil {
		p = &Program{}
	}
	support := p.Host
	for _, x := range featureAbilities {
		if p.Features&x.feature == 0 {
			support.Lacks |= x.ability
		}
	}
	return support
}
