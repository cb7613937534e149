package master

import "context"

// isReady answers GET /ready: whether another master can be restarted without losing the quorum.
func (m *Master) isReady(ctx context.Context) bool {
	if leader, _ := m.leaderMessage(); !leader.Known {
		return false
	}
	e, ok := m.cfg.Election.(interface{ Ready(context.Context) bool })
	return !ok || e.Ready(ctx)
}
