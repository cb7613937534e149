package message

// Features is the set of capabilities that a slave announces in its Program. The bits travel on the
// wire and are append-only.
type Features uint64

const (
	// FeatureResizeVolume means that the slave applies GROW_VOLUME and SHRINK_VOLUME.
	FeatureResizeVolume Features = 1 << iota
	// FeatureFilter means that the slave filters connections to private tasks, and so can run them.
	FeatureFilter
	// FeatureFiles means that the slave transfers Task.Files, and sends the signal of Task.Warning.
	FeatureFiles
)
