package sim

import (
	"time"

	"github.com/meros-project/meros/internal/core/slavecore"
	"github.com/meros-project/meros/offer"
)

// registration is how long a slave waits for a new executor to subscribe: its default.
const registration = time.Minute

// tardiness draws how much longer than others an executor takes to subscribe.
func (w *World) tardiness() time.Duration {
	if !w.bites(FaultTardy, 0.6) {
		return 0
	}
	return w.dice(FaultTardy).between(0, 3*registration)
}

// awaited sees an executor begin: one that does not subscribe in time does not run for long (T14).
func (h *history) awaited(s *slave, c *container) {
	w, life, from := h.w, s.life, h.w.ns
	within := registration + registration/10 + w.graceful() // by any clock
	w.after(within, func() {
		if s.sound(life, from) && c.running && !c.exec.heard {
			w.violate("T14", "%s has waited %v for executor %s to subscribe, and it runs", s.id, within, c.exec.info.ID)
		}
	})
}

// unheard sees what a slave writes of a task whose executor did not subscribe in time: it has never run (T14).
func (h *history) unheard(s *slave, rec *slavecore.Updated) {
	if rec.Status.Reason != offer.ReasonExecutorRegistrationTimeout {
		return
	}
	h.w.states.reach(StateTardy)
	if r := h.find(rec.Framework, rec.Status.TaskID); r != nil && r.starts > 0 {
		h.w.violate("T14", "%s says that the executor of %s has never subscribed, and has given it the task", s.id, r.key)
	}
}
