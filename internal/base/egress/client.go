package egress

import "errors"

// ClientPolicy is the policy for URLs that a framework's clients choose. It allows loopback, because
// a subscriber often runs beside its framework.
func ClientPolicy() Policy { return Policy{Loopback: true} }

// CheckClientHost refuses the host of a client's URL if it is a link-local or cloud metadata address.
// It does not resolve names, so the address must be checked again when it is dialled.
func CheckClientHost(host string) error {
	if ClientPolicy().CheckHost(host) != nil {
		return errors.New("must not be a link-local address, such as that of a metadata service")
	}
	return nil
}
