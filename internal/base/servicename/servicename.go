// Package servicename reads the names under which services and the protocols of their ports are
// published in DNS.
package servicename

import (
	"fmt"
	"strings"
)

const (
	// Domain is the DNS domain of services.
	Domain = "meros"
	// MaxLen is the longest name, in bytes. It leaves room for the labels of SRV records.
	MaxLen = 180
)

// Canonical returns the canonical form of a service's name: lower case, and without the suffix
// ".meros" or ".meros.".
func Canonical(name string) string {
	name = strings.Map(func(r rune) rune { // ASCII only, as in DNS
		if r >= 'A' && r <= 'Z' {
			return r - 'A' + 'a'
		}
		return r
	}, name)
	if short, ok := strings.CutSuffix(name, "."+Domain+"."); ok {
		return short
	}
	return strings.TrimSuffix(name, "."+Domain)
}

// Validate checks that a name consists of DNS labels. Letter case does not matter.
func Validate(name string) error {
	short := Canonical(name)
	if len(short) > MaxLen {
		return fmt.Errorf("service name %.60q... has %d bytes (allowed: at most %d)", name, len(short), MaxLen)
	}
	for label := range strings.SplitSeq(short, ".") {
		if !validLabel(label) {
			return fmt.Errorf("service name %q: %q is not a valid DNS label (allowed: 1 to 63 letters, digits and inner hyphens)", name, label)
		}
	}
	return nil
}

func validLabel(label string) bool {
	if label == "" || len(label) > 63 || label[0] == '-' || label[len(label)-1] == '-' {
		return false
	}
	return !strings.ContainsFunc(label, func(r rune) bool { return r != '-' && (r < 'a' || r > 'z') && (r < '0' || r > '9') })
}

// Transport reports whether a port's protocol is UDP. Mesos frameworks also name protocols on
// top of TCP.
func Transport(protocol string) (udp, ok bool) {
	switch strings.ToLower(protocol) {
	case "", "tcp", "http", "https", "grpc":
		return false, true
	case "udp":
		return true, true
	}
	return false, false
}
