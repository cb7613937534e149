//go:build !linux || !(amd64 || arm64)

package process

// DeniedCalls names the system calls on the default list. Empty where there is no filter.
func DeniedCalls() []string { return nil }

func callsOf([]string) []string { return nil }

func filterLacks(bool) string {
	return "no seccomp filter, which needs Linux on amd64 and arm64"
}
