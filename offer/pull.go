package offer

// A PullPolicy says when a slave asks the registry for an image.
type PullPolicy uint8

// The policies.
const (
	// PullDefault leaves the choice to the slave's configuration.
	PullDefault PullPolicy = iota
	// PullAlways resolves the tag at the registry for every launch.
	PullAlways
	// PullIfNotPresent uses the slave's copy if it has one.
	PullIfNotPresent
	// PullNever fails the launch if the slave has no copy.
	PullNever
)

var pullPolicies = []string{"default", "always", "if-not-present", "never"}

// String returns "default", "always", "if-not-present" or "never".
func (p PullPolicy) String() string { return enumName(pullPolicies, p) }

// MarshalText writes the name.
func (p PullPolicy) MarshalText() ([]byte, error) { return []byte(p.String()), nil }

// UnmarshalText reads the name in either letter case.
func (p *PullPolicy) UnmarshalText(b []byte) error {
	return parseEnum("pull policy", pullPolicies, b, p)
}
