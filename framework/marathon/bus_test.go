package marathon

import (
	"log/slog"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/frameworktest"
	"github.com/meros-project/meros/framework/marathon/internal/marathoncore"
	"github.com/meros-project/meros/framework/store"
)

func TestEventsNameTheMasterThatMarathonIsRegisteredWith(t *testing.T) {
	m, err := New(Config{Store: store.Memory()})
	require.NoError(t, err)
	events, bad := m.bus.listen([]string{"scheduler_registered_event", "scheduler_reregistered_event"})
	require.Nil(t, bad)
	cluster := frameworktest.New(t, frameworktest.Config{})
	cluster.Start(framework.Config{Name: "marathon"}, m)
	for _, kind := range []string{"scheduler_registered_event", "scheduler_reregistered_event"} {
		cluster.Until(time.Minute, func() bool { return len(events.events) > 0 })
		e := <-events.events
		require.Equal(t, kind, e.kind)
		require.Contains(t, string(e.data), `"master":"simulated"`)
		cluster.KillLeader(time.Second)
	}
}

func TestAListenerThatDoesNotKeepUpIsCutAndAnAddressMissesEvents(t *testing.T) {
	b := newBus(2, slog.New(slog.DiscardHandler))
	var posted *listener
	b.open = func(_ string, l *listener) bool { posted = l; return true }
	slow, bad := b.listen(nil)
	require.Nil(t, bad)
	picky, bad := b.listen([]string{"other"})
	require.Nil(t, bad)
	_, bad = b.listen(nil)
	require.ErrorContains(t, bad, "Too many event listeners")
	b.add("http://somewhere")
	for range maxUnheard + 10 {
		b.publish(marathoncore.Notice{Type: "some"})
	}
	require.Len(t, posted.events, maxUnheard)
	n := 0
	for range slow.events { // it was closed
		n++
	}
	require.Equal(t, maxUnheard, n)
	require.Empty(t, picky.events)
	b.leave(slow)
	b.leave(picky)
	b.drop("http://somewhere")
	for range posted.events {
	}
	require.Empty(t, b.addresses())
}
