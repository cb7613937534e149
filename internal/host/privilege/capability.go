package privilege

import (
	"strings"

	"github.com/moby/sys/capability"
)

// ContainerCapabilities returns the capabilities that root has in a container's user namespace.
// They act on the container's own users and files only.
func ContainerCapabilities() []string {
	return []string{"chown", "dac_override", "fowner", "fsetid", "kill", "net_bind_service", "setfcap", "setgid", "setpcap", "setuid", "sys_chroot"}
}

// CapabilityName is how a Plan names a capability: "net_raw" for "CAP_NET_RAW".
func CapabilityName(name string) string { return strings.TrimPrefix(strings.ToLower(name), "cap_") }

// KnownCapability reports whether a capability has this name, as CapabilityName returns it.
func KnownCapability(name string) bool {
	_, ok := findCapability(name)
	return ok
}

func findCapability(name string) (capability.Cap, bool) {
	for _, c := range capability.ListKnown() {
		if c.String() == name {
			return c, true
		}
	}
	return 0, false
}
