package console

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/meros-project/meros/internal/api/marathonapi"
	"github.com/meros-project/meros/internal/api/volumeapi"
	"github.com/meros-project/meros/internal/base/servicename"
	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/offer"
)

// appDefinition is the part of a service's page that follows from its current definition.
type appDefinition struct {
	JSON        string
	ServiceName string // empty if its ID makes no valid one
	Clients     string // who may connect
	Mounts      []appMount
	Volumes     []appVolumes
	MoreVolumes int
}

// An appMount is a volume as the definition has it.
type appMount struct {
	ContainerPath, HostPath, Mode, Secret string
	Persistent                            *struct{ Size float64 }
}

// Source says what is mounted.
func (m appMount) Source() string {
	switch {
	case m.Persistent != nil:
		return "persistent, " + byteSize(m.Persistent.Size*(1<<20)) + " for each instance"
	case m.Secret != "":
		return "secret " + m.Secret
	}
	return "from " + m.HostPath
}

// appVolumes are the persistent volumes of one instance.
type appVolumes struct {
	marathonapi.Volumes
	Hostname string
}

func (s scheduler) definition(a *app) (d appDefinition, err error) {
	raw, err := s.marathon().Definition(s.q.Context(), a.ref(), a.Version)
	if err != nil {
		return d, err
	}
	var fields struct {
		Access    offer.ServiceAccess
		Container struct{ Volumes []appMount }
	}
	if err := json.Unmarshal(raw, &fields); err != nil {
		return d, fmt.Errorf("read the definition of %s: %w", a.ID, err)
	}
	d = appDefinition{JSON: indentJSON(raw), ServiceName: serviceNameOf(a.ID), Clients: clientsOf(fields.Access, a.Role),
		Mounts: capped(fields.Container.Volumes)}
	if !slices.ContainsFunc(d.Mounts, func(m appMount) bool { return m.Persistent != nil }) {
		return d, nil
	}
	volumes, _, err := s.marathon().Volumes(s.q.Context())
	volumes = slices.DeleteFunc(volumes, func(v marathonapi.Volumes) bool { return v.App != a.ID })
	for _, v := range capped(volumes) {
		v.State = string(s.q.volumeState(v))
		d.Volumes = append(d.Volumes, appVolumes{v, s.q.hostname(v.Slave)})
	}
	d.MoreVolumes = len(volumes) - len(d.Volumes)
	return d, err
}

// volumeState adds to what Marathon says of some volumes what the master knows of their slave.
func (q *request) volumeState(v marathonapi.Volumes) volumeapi.State {
	state := volumeapi.State(v.State)
	switch slave := q.slaveBrief(v.Slave); {
	case slave == nil:
	case slave.State == mastercore.SlaveUnreachable:
		return state.WhileUnreachable()
	case slave.State == mastercore.SlaveGone:
		return volumeapi.Lost
	}
	return state
}

// serviceNameOf returns the name under which Marathon publishes an app: api.shop for /shop/api.
func serviceNameOf(app string) string {
	labels := strings.Split(strings.TrimPrefix(app, "/"), "/")
	slices.Reverse(labels)
	name := strings.Join(labels, ".")
	if servicename.Validate(name) != nil {
		return ""
	}
	return name
}

func clientsOf(access offer.ServiceAccess, role string) string {
	switch access {
	case offer.AccessCluster:
		return "Only tasks of this cluster"
	case offer.AccessTenant:
		return "Only tasks in role " + role + " or below it"
	}
	return "Anyone who can reach its slaves"
}
