package master

import (
	"context"
	"net/http"
	"sync"
	"time"

	"github.com/meros-project/meros/internal/api/masterhttp"
	"github.com/meros-project/meros/offer/access"
)

// restartAllowance is how long the absence of a master that has announced its stop is only a notice.
// Every outage must be a warning within a minute.
const restartAllowance = 45 * time.Second

// announceStop polls the other masters a last time.
func (m *Master) announceStop(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, flushTimeout)
	defer cancel()
	client := m.peerClient(0)
	defer client.CloseIdleConnections()

	var polls sync.WaitGroup
	members, _ := m.Members(ctx) // also those that missed the last poll: they may just have restarted
	for _, r := range members {
		if r.Address != m.advertise {
			polls.Go(func() {
				m.fetchProblems(ctx, client, r.Address+masterhttp.OwnProblemsPath+"&stopping=true", m.asPeer())
			})
		}
	}
	polls.Wait()
}

// recordStop remembers a poll that comes from announceStop.
func (m *Master) recordStop(r *http.Request) {
	caller, _ := access.PrincipalFrom(r.Context())
	if r.URL.Query().Get("stopping") != "true" || !caller.In(access.GroupMaster) {
		return
	}

	m.problems.mu.Lock()
	defer m.problems.mu.Unlock()
	if m.problems.peerStops == nil {
		m.problems.peerStops = map[string]time.Time{}
	}
	m.problems.peerStops[caller.Name] = time.Now()
}

// isRestarting reports whether a silent master is still expected back. Repeated stops do not extend that.
func (m *Master) isRestarting(r peerReport) bool {
	m.problems.mu.Lock()
	defer m.problems.mu.Unlock()
	stopped, announced := m.problems.peerStops[r.Address]
	return announced && max(time.Since(stopped), time.Since(r.since)) < restartAllowance
}
