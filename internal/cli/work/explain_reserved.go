package work

import (
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/meros-project/meros/internal/base/phrase"
	"github.com/meros-project/meros/internal/core/demandid"
	"github.com/meros-project/meros/offer"
)

// maxNamedRuns bounds the runs that an explanation names.
const maxNamedRuns = 3

// nameReservingRuns returns a clause that names the waiting runs of Chronos that have reserved room, if
// why says that free room is out of reach. The master's reason names no other work, and /queue shows
// only what the caller may see.
func (r *resolver) nameReservingRuns(s *subject, why string) string {
	roomIsReserved := phrase.NoSuitableSlave.In(why) || phrase.SetAsideForOthers.In(why)
	if !roomIsReserved {
		return ""
	}
	var queue struct{ Demands []QueueRow }
	_ = r.master.Do(r.cmd.Context(), http.MethodGet, "/queue?limit=1000", nil, &queue) // the reason stands without it

	var runs []string
	for _, d := range queue.Demands {
		job, due, isRun := parseRunDemand(d.ID)
		isOwn := s.kind == kindJob && s.id == job
		reserves := d.State == "planned" || d.HoldsQuota || phrase.QuotaSetAside.In(d.Message)
		if isRun && reserves && !isOwn && len(runs) < maxNamedRuns {
			runs = append(runs, fmt.Sprintf("job %s's run of %s", job, due.Local().Format(time.DateTime)))
		}
	}
	if len(runs) == 0 {
		return ""
	}
	return "; room is reserved for " + strings.Join(runs, " and ")
}

// parseRunDemand reads the ID of a run's demand, which is ct:DUE:ATTEMPT:JOB#SERIAL.
func parseRunDemand(id string) (job string, due time.Time, ok bool) {
	task := demandid.Task(offer.DemandID(id))
	parts := strings.Split(string(task), ":")
	if len(parts) != 4 || parts[0] != "ct" {
		return "", time.Time{}, false
	}
	ms, err := strconv.ParseInt(parts[1], 10, 64)
	return parts[3], time.UnixMilli(ms), err == nil
}
