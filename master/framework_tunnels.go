package master

import (
	"fmt"
	"net/http"

	"github.com/meros-project/meros/internal/api/tunnel"
	"github.com/meros-project/meros/internal/auth/callerslots"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
)

// maxFrameworkTunnels limits the tunnels, and apart from them the calls that are in flight.
const maxFrameworkTunnels = 1024

// frameworkTunnels serves the APIs of frameworks that run as tasks; see service.RunAsTask.
type frameworkTunnels struct {
	m              *Master
	open           tunnel.Frameworks
	tunnels, calls callerslots.Counter
}

func newFrameworkTunnels(m *Master) *frameworkTunnels {
	return &frameworkTunnels{m: m, tunnels: callerslots.Counter{PerTenant: true}, calls: callerslots.Counter{PerTenant: true}}
}

// certified returns a principal's name, or "" in a cluster where a framework merely claims it.
func (t *frameworkTunnels) certified(name string) string {
	if !t.m.verifiesClients() {
		return ""
	}
	return name
}

func (t *frameworkTunnels) attach(w http.ResponseWriter, r *http.Request) error {
	p, _ := access.PrincipalFrom(r.Context())
	if p.Anonymous() {
		return &access.Denial{Action: access.Subscribe}
	}
	ep := t.m.current.Load()
	if ep == nil {
		return t.m.notLeading()
	}
	release, err := t.tunnels.Take(r.Context(), "tunnels of frameworks", maxFrameworkTunnels)
	if err != nil {
		return err
	}
	defer release()
	return t.open.Attach(w, r, t.certified(p.Name), ep.term.Done())
}

func (t *frameworkTunnels) call(w http.ResponseWriter, r *http.Request) error {
	id := offer.FrameworkID(r.PathValue("id"))
	object := t.m.frameworkObject(id)
	if !access.Allow(w, r, access.UseService, object) {
		return nil
	}
	record, known := t.m.fsm.view().Framework(id)
	if !known || tunnel.APIPath(&record.Framework) == "" {
		return offer.Refuse(offer.ReasonUnknownID, fmt.Sprintf("no framework %.80q serves its API through the leader", id))
	}
	// The framework cannot read the policy, and does everything as its own principal. So the caller must
	// have that power already.
	action := access.ExecTask
	if !access.Can(r.Context(), action, object) {
		action, object.Name = access.UsePrincipal, object.Owner
	}
	if !access.Allow(w, r, action, object) {
		return nil
	}
	release, err := t.calls.Take(r.Context(), "calls of frameworks", maxFrameworkTunnels)
	if err != nil {
		return err
	}
	defer release()
	leading := tunnel.Instance{Principal: t.certified(object.Owner), WebURL: record.Framework.WebURL}
	return t.open.Call(w, r, leading, "/"+r.PathValue("path"))
}

// apiURL returns where clients reach a framework's API while this master leads.
func (m *Master) apiURL(f *offer.Framework) string {
	switch path := tunnel.APIPath(f); {
	case path == "":
		return f.WebURL
	case m.cfg.TLS != nil:
		return "https://" + m.advertise + path
	default:
		return "http://" + m.advertise + path
	}
}
