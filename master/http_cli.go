package master

import (
	"context"
	"time"

	"github.com/meros-project/meros/internal/api/masterhttp"
	"github.com/meros-project/meros/internal/api/recovery"
	"github.com/meros-project/meros/internal/core/mastercore"
)

func (m *Master) cliSource() masterhttp.CLISource {
	return masterhttp.CLISource{Service: m.service, Events: m.recentEvents, Top: m.measureUse, History: m.askHistory, KeptOutput: m.keptOutput,
		Hold: m.Hold}
}

// recentEvents returns this master's last decisions, oldest first, unfiltered.
func (m *Master) recentEvents() []masterhttp.Event { return m.events.list() }

// recoveringView implements masterhttp.Source.Recovering. A restored cluster waits for nobody: its
// operator needs to see which nodes are missing.
func (m *Master) recoveringView(ctx context.Context) *mastercore.View {
	ep := m.current.Load()
	if ep == nil || ep.beganOnHold || time.Since(ep.since) >= recovery.Window {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	return ep.readView(ctx)
}
