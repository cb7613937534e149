package replica

import (
	"net"
	"strings"
)

// NameOf returns the one name whose host is hostname or begins with it and a dot, or else "".
func NameOf(hostname string, names []string) (own string) {
	for _, name := range names {
		host, _, _ := net.SplitHostPort(name)
		if !strings.HasPrefix(strings.ToLower(host)+".", strings.ToLower(hostname)+".") {
			continue
		}
		if own != "" {
			return ""
		}
		own = name
	}
	return own
}

// ListenAddress returns where the replica with that name listens by default. A DNS name may not
// resolve yet, or still have the IP address of an earlier container, so it gets every address.
func ListenAddress(name string) string {
	host, port, err := net.SplitHostPort(name)
	if err != nil || host == "localhost" || net.ParseIP(host) != nil {
		return name
	}
	return ":" + port
}
