package offer

import "github.com/meros-project/meros/offer/resource"

// A Discovery describes a task for service discovery, which reads it from the masters' state. The
// cluster itself does not act on it. Mesos: DiscoveryInfo.
type Discovery struct {
	Visibility  Visibility
	Name        string // of the service
	Environment string
	Location    string
	Version     string
	Ports       []DiscoveryPort
	Labels      []resource.Label
}

// A DiscoveryPort is a port where a task serves.
type DiscoveryPort struct {
	Number   uint16
	Name     string
	Protocol string // as in tcp
	Labels   []resource.Label
}

// A Visibility says to whom a service is advertised.
type Visibility uint8

// The visibilities. The numbers are Mesos'.
const (
	VisibleToFramework Visibility = 0
	VisibleToCluster   Visibility = 1
	VisibleToAll       Visibility = 2
)

// String returns Mesos' name.
func (v Visibility) String() string {
	switch v {
	case VisibleToFramework:
		return "FRAMEWORK"
	case VisibleToCluster:
		return "CLUSTER"
	case VisibleToAll:
		return "EXTERNAL"
	}
	return "VISIBILITY(" + itoa(int(v)) + ")"
}

func sizeOfDiscovery(d *Discovery) int {
	if d == nil {
		return 0
	}
	n := 64 + len(d.Name) + len(d.Environment) + len(d.Location) + len(d.Version) + sizeOfLabels(d.Labels)
	for i := range d.Ports {
		p := &d.Ports[i]
		n += 32 + len(p.Name) + len(p.Protocol) + sizeOfLabels(p.Labels)
	}
	return n
}
