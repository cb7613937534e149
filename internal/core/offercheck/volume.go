package offercheck

import (
	"strings"

	"github.com/meros-project/meros/internal/base/fielderr"
	"github.com/meros-project/meros/internal/base/textcheck"
	"github.com/meros-project/meros/offer"
)

// ValidatePorts checks the port mappings of a task; the error names the field, the value and what is allowed.
func ValidatePorts(t *offer.Task) error {
	switch {
	case len(t.Ports) == 0:
		return nil
	case t.Network != offer.NetworkBridge:
		return fielderr.New("ports", "%d of them with the network %s (allowed: only with %s)", len(t.Ports), t.Network, offer.NetworkBridge)
	case len(t.Ports) > offer.MaxPortMappings:
		return fielderr.New("ports", "%d of them (allowed: at most %d)", len(t.Ports), offer.MaxPortMappings)
	}
	own := t.Resources.Ports()
	for i, p := range t.Ports {
		switch {
		case p.Container == 0:
			return fielderr.In("ports", i, fielderr.New("container", "is 0 (allowed: 1 to 65535)"))
		case !own.Has(uint64(p.Host)):
			return fielderr.In("ports", i, fielderr.New("host", "%d is not a port of the task (allowed: those among its resources)", p.Host))
		}
		for j, q := range t.Ports[:i] {
			if q.Host == p.Host && q.UDP == p.UDP {
				return fielderr.In("ports", i, fielderr.New("host", "%d is already mapped by ports[%d]", p.Host, j))
			}
		}
	}
	return nil
}

// ValidateContainer checks untrusted container settings. The error names the field, the value and
// what is allowed. It does not check that a slave supports them.
func ValidateContainer(image *offer.Image, network offer.Network, volumes []offer.Volume) error {
	if err := ValidateImage(image); err != nil {
		return err
	}
	if network > offer.NetworkBridge {
		return fielderr.New("network", "%d (allowed: %s, %s, %s)", network, offer.NetworkHost, offer.NetworkNone, offer.NetworkBridge)
	}
	if len(volumes) > offer.MaxVolumes {
		return fielderr.New("volumes", "%d of them (allowed: at most %d)", len(volumes), offer.MaxVolumes)
	}
	for i := range volumes {
		if err := validateVolume(&volumes[i]); err != nil {
			return fielderr.In("volumes", i, err)
		}
		for j := range volumes[:i] {
			if overlap(volumes[j].ContainerPath, volumes[i].ContainerPath) {
				return fielderr.In("volumes", i, fielderr.Value("containerPath", "%.80q: overlaps that of volumes[%d] (allowed: a path apart from the others)",
					volumes[i].ContainerPath, j))
			}
		}
	}
	return nil
}

func validateVolume(v *offer.Volume) error {
	if why := textcheck.Path(v.ContainerPath, offer.MaxPath); why != "" {
		return fielderr.Value("containerPath", "%.80q: %s", v.ContainerPath, why)
	}
	for _, taken := range [...]string{"/proc", "/sys", "/dev", "/", "stdout", "stderr"} {
		if v.ContainerPath == taken || taken != "/" && strings.HasPrefix(v.ContainerPath, taken+"/") {
			return fielderr.Value("containerPath", "%.80q: is %s or lies in it (allowed: a path that the slave does not need)", v.ContainerPath, taken)
		}
	}
	kinds := 0
	for _, set := range [...]bool{v.HostPath != "", v.SandboxPath != "", v.Shared != "", v.Persistent != "", len(v.Secret) > 0} {
		if set {
			kinds++
		}
	}
	switch {
	case kinds != 1:
		return fielderr.New("hostPath", "%d of hostPath, sandboxPath, shared, persistent and secret are set (allowed: exactly one)", kinds)
	case len(v.Secret) > offer.MaxSecret:
		return fielderr.New("secret", "has %d bytes (allowed: at most %d)", len(v.Secret), offer.MaxSecret)
	case v.HostPath != "" && v.HostPath != "/":
		if why := textcheck.Path(v.HostPath, offer.MaxPath); why != "" {
			return fielderr.Value("hostPath", "%.80q: %s", v.HostPath, why)
		}
	case v.Shared != "":
		if err := offer.ValidateID("shared", v.Shared); err != nil {
			return err
		}
	case v.Persistent != "":
		if err := offer.ValidateID("persistent", v.Persistent); err != nil {
			return err
		}
	case v.SandboxPath != "":
		if why := textcheck.SandboxName(v.SandboxPath, offer.MaxURI); why != "" {
			return fielderr.Value("sandboxPath", "%.80q: %s", v.SandboxPath, why)
		}
	}
	if v.HostPath != "" && v.HostPath[0] != '/' {
		return fielderr.Value("hostPath", "%.80q: is relative (allowed: an absolute path)", v.HostPath)
	}
	if v.SandboxPath != "" && overlap(v.SandboxPath, v.ContainerPath) {
		return fielderr.Value("sandboxPath", "%.80q: overlaps containerPath %.80q", v.SandboxPath, v.ContainerPath)
	}
	return validateOwnership(v)
}

// overlap reports whether two paths are the same or one lies in the other.
func overlap(a, b string) bool {
	return a == b || strings.HasPrefix(a, b+"/") || strings.HasPrefix(b, a+"/")
}
