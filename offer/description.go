package offer

// Limits on the descriptions of frameworks and slaves. All masters must agree on them, so changing
// one needs a new feature level.
const (
	// MaxText is the longest text in a description, in bytes, but for names, which have at most MaxID.
	MaxText = 4096
	// MaxDescription bounds a description, counted in bytes by its texts and resources.
	MaxDescription = 65536
)
