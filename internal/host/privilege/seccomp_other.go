//go:build !linux || !(amd64 || arm64)

package privilege

// DeniedCalls names the system calls on the default list. Empty where there is no filter.
func DeniedCalls() []string { return nil }

// CallsOf returns none, as there is no filter.
func CallsOf([]string) []string { return nil }

// FilterLacks says why there is no filter here.
func FilterLacks(bool) string {
	return "no seccomp filter, which needs Linux on amd64 and arm64"
}
