package marathoncore

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/offer"
)

func TestUptime_ALostStatusDelaysItByTenMinutes(t *testing.T) {
	w := placedApp(t, `"upgradeStrategy":{"minUptimeSeconds":5}`)
	i := w.c.instances[w.id("web1")]
	w.status(i.id, offer.Running)
	w.step(Apart{Now: true})
	w.step(Apart{})

	w.pass(10*time.Minute - time.Second)
	require.False(t, i.available())
	w.pass(time.Second)
	require.True(t, i.available())
}
