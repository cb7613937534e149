package master

import "context"

// isReady answers GET /ready: whether another master can be restarted without losing the quorum.
func (m *Master) isReady(ctx context.Context) bool {
	leader, _ := m.leaderMessage()
	if !leader.Known || leader.Address == m.advertise && m.credentials.IsUnpublished() {
		return false
	}
	e, ok := m.cfg.Election.(interface{ Ready(context.Context) bool })
	return !ok || e.Ready(ctx)
}
