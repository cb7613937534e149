package mesosjson

import "github.com/meros-project/meros/offer"

// Discovery says how a task wants to be found.
type Discovery struct {
	Visibility  string      `json:"visibility"`
	Name        string      `json:"name,omitempty"`
	Environment string      `json:"environment,omitempty"`
	Location    string      `json:"location,omitempty"`
	Version     string      `json:"version,omitempty"`
	Ports       *ports      `json:"ports,omitempty"`
	Labels      *labelsList `json:"labels,omitempty"`
}

// Lists are in objects of their own here, with the same name once more.
type (
	ports struct {
		Ports []port `json:"ports"`
	}
	labelsList struct {
		Labels []Label `json:"labels"`
	}
	port struct {
		Number   uint16      `json:"number"`
		Name     string      `json:"name,omitempty"`
		Protocol string      `json:"protocol,omitempty"`
		Labels   *labelsList `json:"labels,omitempty"`
	}
)

// DiscoveryOf shows a task's discovery, which may be nil.
func DiscoveryOf(d *offer.Discovery) *Discovery {
	if d == nil {
		return nil
	}
	out := &Discovery{Visibility: d.Visibility.String(), Name: d.Name, Environment: d.Environment, Location: d.Location, Version: d.Version}
	if len(d.Labels) > 0 {
		out.Labels = &labelsList{Labels(d.Labels)}
	}
	if len(d.Ports) > 0 {
		out.Ports = &ports{}
	}
	for i := range d.Ports {
		p := port{Number: d.Ports[i].Number, Name: d.Ports[i].Name, Protocol: d.Ports[i].Protocol}
		if len(d.Ports[i].Labels) > 0 {
			p.Labels = &labelsList{Labels(d.Ports[i].Labels)}
		}
		out.Ports.Ports = append(out.Ports.Ports, p)
	}
	return out
}
