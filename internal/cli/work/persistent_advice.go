package work

import (
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/meros-project/meros/internal/api/volumeapi"
	"github.com/meros-project/meros/internal/base/phrase"
	"github.com/meros-project/meros/internal/cli/cmdutil"
	"github.com/meros-project/meros/master/client"
	"github.com/meros-project/meros/master/volumes"
)

// advise completes a refusal of package volumes with the command that helps.
func (c *volumeCall) advise(err error) error {
	if err == nil {
		return nil
	}
	err = withRoomAdvice(volumeapi.InFlagTerms(err), c.v.Role)

	refusal, _ := errors.AsType[*client.Error](err)
	finishInDoubt := refusal != nil && refusal.Status == http.StatusGatewayTimeout && !errors.Is(err, volumeapi.ErrUploadInDoubt)
	needsData := c.cmd.Name() == "save" || c.cmd.Name() == "move"
	switch {
	case errors.Is(err, volumeapi.ErrNeedlessTarget):
		return cmdutil.BadFlag("to", string(c.options.To), "is only for a volume whose slave is gone; use meros volumes move")
	case errors.Is(err, volumes.ErrSlaveAway) && !needsData:
		return fmt.Errorf("%w; if it will not come back, run meros gone %s first", err, c.v.Slave)
	case errors.Is(err, volumes.ErrLost) && c.cmd.Name() == "move":
		return fmt.Errorf("%w: bring them back with meros volumes restore", err)
	case errors.Is(err, volumes.ErrInUse) && c.cmd.Name() == "delete" && c.v.Object() != "":
		kind, name, _ := strings.Cut(c.v.Object(), "/")
		return fmt.Errorf("%w, by changing its object's spec. To destroy the object and all its volumes, run meros delete %s %s --wipe", err, kind, name)
	case errors.Is(err, volumeapi.ErrNotMovable):
		return fmt.Errorf("%w; meros volumes save and restore copy its data", err)
	case errors.Is(err, volumeapi.ErrNoNewWork):
		return fmt.Errorf("%w; meros slaves shows why", err)
	case errors.Is(err, volumeapi.ErrChosenTarget):
		return fmt.Errorf("%w, or choose another slave with --to", err)
	case errors.Is(err, volumeapi.ErrNeedsOperator):
		return fmt.Errorf("%w, so ask an operator to run meros volumes delete %s", err, c.v.ID)
	case errors.Is(err, volumeapi.ErrStillAwaited):
		return fmt.Errorf("%w, and if its task still waits, this starts it on that: meros volumes delete %s", err, c.v.ID)
	case finishInDoubt:
		return fmt.Errorf("%w, and meros volumes shows it", err)
	}
	return err
}

// withRoomAdvice is for a new volume that waits for tasks which a new time limit would not end.
func withRoomAdvice(err error, role string) error {
	if !errors.Is(err, volumes.ErrNoRoom) || !phrase.BehindTasks.In(err.Error()) {
		return err
	}
	return fmt.Errorf("%w. To take the room from running tasks, have an operator run "+
		"meros quota %s --guarantee RESOURCES --preempt, and try again", err, role)
}

// explainSilentMarathon words a survey's error as the commands for apps do.
func (s *restSession) explainSilentMarathon(err error, address string) error {
	if address == "" {
		api := &restAPI{name: marathonName, flag: marathonName}
		return api.explainUnreachable(volumeapi.InFlagTerms(err))
	}
	if _, badFlag := s.open(marathonName, address); badFlag != nil {
		return fmt.Errorf("ask Marathon for its volumes: %w", badFlag)
	}
	return err
}
