package offer

// Limits on the estimated encoded size of a task, of a group with its executor, and of a task's name,
// labels and discovery, which masters keep in memory. Put larger data in a file, and name it in
// Command.URIs.
const (
	MaxTaskBytes  = 1 << 20
	MaxGroupBytes = 2 << 20
	MaxLabelBytes = 32 << 10
)
