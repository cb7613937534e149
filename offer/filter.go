package offer

import "time"

// Bounds of Filter.Refuse. Mesos: Filters.refuse_seconds.
const (
	DefaultRefuse = 5 * time.Second
	MaxRefuse     = 365 * 24 * time.Hour
	// NoFilter in Filter.Refuse lets the same resources be offered again at once. A wholly declined
	// offer first goes to other frameworks, which takes milliseconds.
	NoFilter = time.Duration(-1)
)

// A Filter says how long a framework does not want declined resources offered again, in the same
// role and from the same slave. A larger offer passes the filter.
type Filter struct {
	// Refuse defaults to DefaultRefuse; NoFilter sets none; more than MaxRefuse counts as MaxRefuse.
	Refuse time.Duration
}

// Duration returns the effective time: zero when the filter is to be ignored.
func (f Filter) Duration() time.Duration {
	switch {
	case f.Refuse == 0:
		return DefaultRefuse
	case f.Refuse < 0:
		return 0
	case f.Refuse > MaxRefuse:
		return MaxRefuse
	}
	return f.Refuse
}
