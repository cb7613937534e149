package masterhttp

import (
	"time"

	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/offer"
)

// drainWaitJSON is empty unless a slave's drain waits for disruption budgets, or has overruled some.
type drainWaitJSON struct {
	Deadline  time.Time       `json:"drain_deadline,omitzero"`
	Holds     []drainHoldJSON `json:"drain_holds,omitempty"`
	Overruled []overruledJSON `json:"drain_overruled,omitempty"`
}

type overruledJSON struct {
	Framework  offer.FrameworkID `json:"framework_id"`
	Budget     string            `json:"budget"`
	MinRunning int               `json:"min_running"`
	Available  int               `json:"available"`
	HasVolumes bool              `json:"has_volumes,omitempty"`
	Starting   bool              `json:"starting,omitempty"`
	Failed     offer.TaskID      `json:"failed_task,omitempty"`
}

type drainHoldJSON struct {
	Framework  offer.FrameworkID `json:"framework_id"`
	Budget     string            `json:"budget"`
	MinRunning int               `json:"min_running"`
	Available  int               `json:"available"`
	Tasks      int               `json:"tasks"`
}

func drainWaitOf(w *mastercore.DrainWait, overruled []mastercore.OverruledBudget) (out drainWaitJSON) {
	for _, b := range overruled {
		out.Overruled = append(out.Overruled, overruledJSON{b.Framework, b.Budget.Name, b.Budget.MinRunning, b.Available, b.HasVolumes, b.Starting, b.Failed})
	}
	if w == nil {
		return out
	}
	out.Deadline = w.Deadline.UTC()
	for _, h := range w.Holds {
		out.Holds = append(out.Holds, drainHoldJSON{h.Framework, h.Budget.Name, h.Budget.MinRunning, h.Available, h.Tasks})
	}
	return out
}
