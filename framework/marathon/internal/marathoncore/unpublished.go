package marathoncore

import (
	"slices"
	"strings"

	marathontypes "github.com/meros-project/meros/framework/marathon/core"
	"github.com/meros-project/meros/framework/marathon/spec"
	"github.com/meros-project/meros/offer"
)

// Where a tenant must choose who can connect, an app that serves clients needs an access. Every other app
// gets a default port too, which stays unpublished.

// declaresPort reports whether an app has any port other than the default one. Its service ports must not
// have been assigned yet. The number that it was given earlier, in from, is no declaration.
func declaresPort(def, from *spec.App) bool {
	if def.Pod != nil { // a pod has no default port
		return def.HasPorts()
	}
	ports := def.Served()
	if len(ports) != 1 {
		return len(ports) > 1
	}

	port := ports[0]
	assigned := from != nil && slices.ContainsFunc(from.Served(), func(p spec.Port) bool { return p.Port == port.Port })
	mapped := def.Container != nil && slices.ContainsFunc(def.Container.PortMappings, func(m spec.Mapping) bool {
		return m.ContainerPort != 0 || m.HostPort != 0
	})
	return port.Name != "default" || port.Port != 0 && !assigned || mapped || len(port.Labels) > 0
}

// mustChooseAccess reports whether an app, with its defaults, would begin to serve everybody although
// nobody said so. From is nil for a new app, and declares is the result of declaresPort.
func mustChooseAccess(t *marathontypes.Tenant, def, from *spec.App, declares bool) bool {
	serves := func(a *spec.App) bool {
		return a.ServesClients() || a.Pod != nil && a.HasPorts()
	}
	usesPort := func(a *spec.App) bool { return serves(a) || commandUsesPort(a) }
	switch {
	case t == nil || !t.NeedsAccess || t.Access == offer.AccessAnyone || def.Access != offer.AccessDefault:
		return false
	case from == nil:
		return declares || usesPort(def)
	case from.Unpublished || !from.HasPorts():
		return declares || usesPort(def) && !usesPort(from)
	}
	return serves(def) && !usesPort(from)
}

// staysUnpublished returns spec.App.Unpublished for a new definition. An app that is published stays so.
func staysUnpublished(t *marathontypes.Tenant, def, from *spec.App, declares bool) bool {
	switch {
	case declares || def.Access != offer.AccessDefault || def.Pod != nil:
		return false
	case from != nil && t != nil && t.Access != offer.AccessDefault && !def.SameConfig(from):
		return false // an operator has chosen for the tenant since
	case from != nil && (from.Unpublished || from.HasPorts()):
		return from.Unpublished
	}
	return t != nil && t.NeedsAccess && t.Access != offer.AccessAnyone
}

// commandUsesPort reports whether an app has a port, and its cmd or args name a variable that holds
// the default one.
func commandUsesPort(a *spec.App) bool {
	const nameCharacters = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_"
	command := a.Cmd + " " + strings.Join(a.Args, " ")
	for _, text := range strings.Split(command, "$")[1:] {
		text = strings.TrimPrefix(text, "{")
		switch strings.TrimSuffix(text, strings.TrimLeft(text, nameCharacters)) {
		case "PORT", "PORT0", "PORTS", "PORT_DEFAULT":
			return a.HasPorts()
		}
	}
	return false
}
