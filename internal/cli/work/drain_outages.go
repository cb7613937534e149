package work

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/meros-project/meros/internal/api/marathonapi"
	"github.com/meros-project/meros/master/client"
	"github.com/meros-project/meros/offer"
)

const drainOutagesTimeout = 30 * time.Second

// An OverdueDrain has killed tasks at its deadline that disruption budgets still needed.
type OverdueDrain struct {
	Slave offer.SlaveID
	Began time.Time // by the cluster's clock
	Holds []client.DrainHold
}

// Outages describes the apps and pods that further drains would harm more. It leaves out any about
// which no Marathon answers.
func (d OverdueDrain) Outages(cmd *cobra.Command, master *client.Client) (outages []string) {
	s := sideSession(cmd, master)
	defer s.close()
	ctx, cancel := context.WithTimeout(cmd.Context(), drainOutagesTimeout)
	defer cancel()

	apis := map[offer.FrameworkID]marathonapi.Client{}
	for _, hold := range d.Holds {
		isApp := strings.HasPrefix(hold.Budget, "/")
		if wasDown := hold.Available == 0; wasDown || !isApp {
			continue
		}
		api, searched := apis[hold.Framework]
		if !searched {
			api = s.marathonByID(ctx, hold.Framework)
			apis[hold.Framework] = api
		}
		if api == nil {
			continue
		}

		if k, known := api.Capacity(ctx, hold.Budget); known {
			if text := d.outage(hold, k); text != "" {
				outages = append(outages, text)
			}
		}
	}
	return outages
}

// marathonByID returns nil if the framework has no API within reach.
func (s *restSession) marathonByID(ctx context.Context, id offer.FrameworkID) marathonapi.Client {
	f, err := s.master.FindFramework(ctx, string(id))
	if err != nil {
		return nil
	}
	api, err := s.connect(ctx, f.Name, marathonName, "")
	if err != nil {
		return nil
	}
	return api.marathon()
}

// outage returns "" for an app that merely waits for a place: it may need the drained slave back.
func (d OverdueDrain) outage(hold client.DrainHold, k marathonapi.Capacity) string {
	minimum := hold.MinRunning / k.TasksPerInstance
	replacementFailed := !k.LastFailure.Timestamp.Time().Before(d.Began.Truncate(time.Millisecond)) && k.FailedOn != d.Slave

	switch {
	case k.Resident:
	case k.Available < minimum && replacementFailed:
		return fmt.Sprintf("%s has %d available (minimum %d), and a replacement failed with %.200q",
			hold.Budget, k.Available, minimum, k.LastFailure.Message)
	case k.Available == 0 && k.Starting > 0:
		return hold.Budget + " has no available instance until its replacement is ready"
	}
	return ""
}
