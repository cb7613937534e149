package bridge

import (
	"fmt"
	"net/netip"

	"github.com/meros-project/meros/internal/base/lazy"
)

// Config is the configuration of the bridge isolator.
type Config struct {
	// Subnet is what containers get their addresses from, and the machine its first: an IPv4 network of /16 to /29 that is used nowhere else. Required by
	// New.
	Subnet netip.Prefix
	// Name tells what this slave makes from what others do on the same machine: up to 12 small letters and digits. Required by New.
	Name string
}

var names = lazy.Regexp(`^[a-z0-9]{0,12}$`)

// Validate reports the first field that cannot be used. The zero Config is valid.
func (c Config) Validate() error {
	if s := c.Subnet; s != (netip.Prefix{}) && (!s.IsValid() || !s.Addr().Is4() || s.Bits() < 16 || s.Bits() > 29 || s != s.Masked()) {
		return fmt.Errorf("bridge: config: Subnet is %v (allowed: an IPv4 network of /16 to /29, such as 172.30.0.0/16)", s)
	}
	if !names().MatchString(c.Name) {
		return fmt.Errorf("bridge: config: Name is %q (allowed: up to 12 lower-case letters and digits)", c.Name)
	}
	return nil
}
