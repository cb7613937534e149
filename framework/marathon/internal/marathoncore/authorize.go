package marathoncore

import (
	"slices"

	marathontypes "github.com/meros-project/meros/framework/marathon/core"
	"github.com/meros-project/meros/framework/marathon/spec"
)

// claim asks whether the request may change the apps, pods and groups.
func (h *change) claim(ids ...string) *spec.Error {
	if h.ask.Request.Authorize == nil {
		return nil
	}
	for _, id := range ids {
		if err := h.ask.Request.Authorize(marathontypes.Claim{ID: id}); err != nil {
			return err
		}
	}
	return nil
}

// exists refuses to create an id that is taken. It claims the id first, so that a caller without
// the right is denied and audited, and does not learn what exists.
func (h *change) exists(format, id string) *spec.Error {
	if err := h.claim(id); err != nil {
		return err
	}
	return Errorf(409, format, id)
}

// claimDraft claims everything that the request names, also what would stay as it is.
func (h *change) claimDraft() *spec.Error {
	ids := slices.Concat(h.draft.ids(), sortedKeys(h.draft.groups))
	for _, i := range h.draft.kill {
		ids = append(ids, i.app.id)
	}
	return h.claim(ids...)
}

// claimDefinitions claims new configurations and further instances.
func (c *Core) claimDefinitions(h *change) *spec.Error {
	if h.ask.Request.Authorize == nil {
		return nil
	}
	for _, id := range h.draft.ids() {
		def, from := h.draft.apps[id].def, c.latest(id).def
		claim := marathontypes.Claim{ID: id}
		switch {
		case def == nil:
			continue
		case from == nil || !def.SameConfig(from):
			claim.Definition = c.admissible(h, def)
			claim.Previous = from
		case def.Instances > from.Instances:
			claim.Grown = def
		default:
			continue
		}
		if err := h.ask.Request.Authorize(claim); err != nil {
			return err
		}
	}
	return nil
}
