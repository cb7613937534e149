package master

import "context"

// SetMaxLevel makes m a program that reads up to that feature level. Call it before Run.
func SetMaxLevel(m *Master, level uint32) { m.fsm.maxLevel = level }

// Level returns the log's feature level.
func Level(m *Master) uint32 { return m.fsm.level() }

// IsReady is GET /ready.
func IsReady(ctx context.Context, m *Master) bool { return m.isReady(ctx) }

// Item returns the value of the item of a kind that has an empty key.
func Item(m *Master, kind string) string {
	if it, ok := m.items.Current().Get(kind, ""); ok {
		return string(it.Value)
	}
	return ""
}
