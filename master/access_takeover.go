package master

import (
	"context"
	"fmt"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
)

// refuseTakeover refuses and audits a subscription to another principal's framework. The core would
// refuse it too, but only after the check of its roles had been logged as allowed.
func (m *Master) refuseTakeover(ctx context.Context, c *conn, msg message.Message) bool {
	asked, ok := msg.(*message.Subscribe)
	name := c.peer.principal.Name
	if !ok || name == "" {
		return false
	}
	f := &asked.Framework
	var owned offer.Framework
	if r, ok := m.fsm.view().Framework(f.ID); ok {
		owned = r.Framework
	} else if f.ID == "" && f.Capabilities.Has(offer.StandBy) {
		for r := range m.fsm.view().Frameworks() {
			if r.Framework.Name == f.Name && r.Framework.Capabilities.Has(offer.StandBy) && (owned.ID == "" || r.Framework.Principal == name) {
				owned = r.Framework
			}
		}
	}
	if owned.ID == "" || owned.Principal == name {
		return false
	}
	access.Log(m.accessContext(ctx, c.peer, "subscribe"), access.Subscribe, access.OfFramework(owned), access.Denied)
	why := fmt.Sprintf("framework %q has another principal than %q", f.ID, name)
	if f.ID == "" {
		why = fmt.Sprintf("framework %q has another principal than %q: instances that stand by for each other need certificates "+
			"with the same common name, and another framework needs another name", f.Name, name)
	}
	c.sendNow(c.epoch.envelope(&message.Error{Reason: offer.ReasonPrincipalChanged, Final: true, Message: why}))
	return true
}
