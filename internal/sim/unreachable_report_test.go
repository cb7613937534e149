package sim

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer"
)

// Only a task's real end excuses a master that does not report the task as unreachable.
func TestT1_CatchesAMasterThatHidesUnreachableTasks(t *testing.T) {
	isReport := func(e mastercore.Effect) bool {
		send, _ := e.(mastercore.Send)
		update, ok := send.Message.(*message.Update)
		return ok && update.Status.State == offer.Unreachable
	}
	plant := &Plant{Name: "hides-unreachable", Rules: "T1", MasterEffects: func(_ string, out []mastercore.Effect) []mastercore.Effect {
		return slices.DeleteFunc(out, isReport)
	}}

	for _, planted := range []bool{false, true} {
		l := newLab(t)
		if planted {
			l.cfg.Plant = plant
		}
		l.s.crash() // its tasks go on
		l.wait(5 * time.Minute)

		if planted {
			require.NotNil(t, l.failed)
			require.ErrorContains(t, l.failed, "unreachable and not told the owner")
		} else {
			require.Nil(t, l.failed)
		}
	}
}
