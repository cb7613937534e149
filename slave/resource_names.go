package slave

import (
	"slices"
	"strings"

	"github.com/meros-project/meros/offer/resource"
)

// resourceAliases are names that people write for the standard resources.
var resourceAliases = map[string][]string{
	resource.CPUs:  {"cpu", "core", "cores", "vcpu", "vcpus", "processors"},
	resource.Mem:   {"memory", "ram", "mem_mb"},
	resource.Disk:  {"storage", "disk_mb"},
	resource.Ports: {"port"},
	resource.GPUs:  {"gpu"},
}

// similarStandardResource returns the standard resource that a custom name resembles, or "".
func similarStandardResource(name string) string {
	if _, standard := resourceAliases[name]; standard {
		return ""
	}
	name = strings.ToLower(name)
	for _, standard := range []string{resource.CPUs, resource.GPUs, resource.Mem, resource.Disk, resource.Ports} {
		if slices.Contains(resourceAliases[standard], name) || name == standard {
			return standard
		}
	}
	for _, standard := range []string{resource.CPUs, resource.Mem, resource.Disk, resource.Ports} {
		if oneTypoApart(name, standard) {
			return standard
		}
	}
	return ""
}

// oneTypoApart reports whether a and b differ by one added, dropped or swapped letter. A replaced
// letter does not count: "tpus" is a resource of its own.
func oneTypoApart(a, b string) bool {
	if len(a) > len(b) {
		a, b = b, a
	}
	for a != "" && a[0] == b[0] {
		a, b = a[1:], b[1:]
	}
	if len(a) < len(b) {
		return a == b[1:]
	}
	return len(a) >= 2 && a[0] == b[1] && a[1] == b[0] && a[2:] == b[2:]
}

// warnAboutResourceNames logs custom resources that look like misspelt standard ones. They do not
// limit what the slave offers of the standard resource.
func (c Config) warnAboutResourceNames() {
	for _, name := range c.Resources.Names() {
		if standard := similarStandardResource(name); standard != "" {
			c.Logger.Warn("resource is offered as a custom one and does not set the standard resource; check its name",
				"resource", name, "did_you_mean", standard)
		}
	}
}
