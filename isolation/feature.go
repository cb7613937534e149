package isolation

import (
	"fmt"
	"slices"

	"github.com/meros-project/meros/offer"
)

// A Feature is something that a Spec can ask for and that only some isolators provide.
type Feature string

// FeatureLimits lets a container use more than its Resources, up to its Limits.
const FeatureLimits Feature = "limits above the request"

// FeatureURIs fetches a command's files into the sandbox.
const FeatureURIs Feature = "URIs to fetch"

// FeatureImage builds a root file system from an image and sets Plan.Rootfs.
const FeatureImage Feature = "an image"

// FeatureRootfs makes Plan.Rootfs the container's root, and hides all host files that are not
// mounted.
const FeatureRootfs Feature = "a root folder of its own"

// FeatureNetwork gives a container its own network, initially with only a loopback interface.
const FeatureNetwork Feature = "a network of its own"

// FeatureBridge connects a container's own network to others through the host.
const FeatureBridge Feature = "a network behind the machine's"

// FeatureVolumes mounts files in a container at another path, or read-only.
const FeatureVolumes Feature = "volumes"

// FeatureHostname gives a container its own host name.
const FeatureHostname Feature = "a host name of its own"

// FeatureDiskIO limits a container's disk bandwidth and operations.
const FeatureDiskIO Feature = "disk limits (the io controller of cgroup v2)"

// An Enforcer provides features. A chain refuses a container that needs a feature that none of its
// isolators provides.
type Enforcer interface {
	// Enforces returns the features that this isolator provides on this host. The result never
	// changes.
	Enforces() []Feature
}

// A Lacker reports the limits that it cannot enforce on this host.
type Lacker interface {
	// Lacks returns short phrases for an operator, such as "no limit on swap"; empty means that nothing is missing.
	Lacks() []string
}

// Needs names the features that the container asks for.
func (s *Spec) Needs() []Feature {
	var needs []Feature
	// A function's limits only lift those that its requests imply. A slave that enforces neither runs it.
	if len(s.Limits) > 0 && s.Function == "" {
		needs = append(needs, FeatureLimits)
	}
	if s.Command != nil && len(s.Command.URIs) > 0 {
		needs = append(needs, FeatureURIs)
	}
	if s.Image != nil {
		needs = append(needs, FeatureImage, FeatureRootfs)
	}
	if s.Network != offer.NetworkHost {
		needs = append(needs, FeatureNetwork)
	}
	if s.Network == offer.NetworkBridge {
		needs = append(needs, FeatureBridge)
	}
	if len(s.Volumes) > 0 {
		needs = append(needs, FeatureVolumes)
	}
	if s.Hostname != "" {
		needs = append(needs, FeatureHostname)
	}
	if s.DiskIO != (offer.DiskIO{}) {
		needs = append(needs, FeatureDiskIO)
	}
	return needs
}

// Enforces implements Enforcer. It returns the features of all the chain's isolators.
func (c Chain) Enforces() []Feature {
	var all []Feature
	for _, iso := range c {
		if e, ok := iso.(Enforcer); ok {
			all = append(all, e.Enforces()...)
		}
	}
	return all
}

// Lacks implements Lacker. Each phrase begins with the isolator's name.
func (c Chain) Lacks() []string {
	var all []string
	for _, iso := range c {
		if l, ok := iso.(Lacker); ok {
			for _, what := range l.Lacks() {
				all = append(all, iso.Name()+": "+what)
			}
		}
	}
	return all
}

// refuse returns an offer.Refusal if the container needs what the chain does not give.
func (c Chain) refuse(spec *Spec) error {
	has := c.Enforces()
	for _, f := range spec.Needs() {
		if !slices.Contains(has, f) {
			text := fmt.Sprintf("the container asks for %s, which no isolator of this slave enforces", f)
			if f == FeatureBridge {
				text += "; start the slave with a subnet for its bridge, as in --bridge 172.30.0.0/16"
			}
			return offer.Refuse(offer.ReasonUnsupported, text)
		}
	}
	return nil
}
