package masterhttp

import (
	"time"

	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/offer"
)

// drainWaitJSON is empty unless a slave's drain waits for disruption budgets.
type drainWaitJSON struct {
	Deadline time.Time       `json:"drain_deadline,omitzero"`
	Holds    []drainHoldJSON `json:"drain_holds,omitempty"`
}

type drainHoldJSON struct {
	Framework  offer.FrameworkID `json:"framework_id"`
	Budget     string            `json:"budget"`
	MinRunning int               `json:"min_running"`
	Available  int               `json:"available"`
	Tasks      int               `json:"tasks"`
}

func drainWaitOf(w *mastercore.DrainWait) (out drainWaitJSON) {
	if w == nil {
		return out
	}
	out.Deadline = w.Deadline.UTC()
	for _, h := range w.Holds {
		out.Holds = append(out.Holds, drainHoldJSON{h.Framework, h.Budget.Name, h.Budget.MinRunning, h.Available, h.Tasks})
	}
	return out
}
