package metrics

import (
	"strings"

	"github.com/meros-project/meros/offer"
)

// Tasks lists how many tasks live and how many are over, by state. Both are indexed by it. Whose is "master" or "slave".
func Tasks(whose string, live []int, over []uint64) []Figure {
	var out []Figure
	for i := range live {
		s := offer.State(i)
		name := strings.ToLower(strings.TrimPrefix(s.String(), "TASK_"))
		mesos := whose + "/tasks_" + name
		if !s.Terminal() && s != offer.Unknown {
			out = append(out, Figure{Name: "meros_" + whose + "_tasks", Help: "Tasks that have not ended.", Label: "state", Of: name, Value: float64(live[i]),
				Mesos: mesos})
			mesos = ""
		}
		if s.Terminal() || over[i] > 0 { // an unreachable one is over when its slave is forgotten
			out = append(out, Figure{Name: "meros_" + whose + "_tasks_ended", Total: true, Help: "Tasks that are over, by their last state.", Label: "state",
				Of: name, Value: float64(over[i]), Mesos: mesos})
		}
	}
	return out
}
