package offercheck

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/meros-project/meros/internal/base/textcheck"
	"github.com/meros-project/meros/offer"
)

var rlimitNames = []string{"core", "fsize", "memlock", "nofile", "nproc", "stack"}

// The limits of a Resolver. C libraries read no more than three servers.
const maxExtraHosts, maxNameservers = 256, 3

func isAddress(text string) bool {
	a, err := netip.ParseAddr(text)
	return err == nil && a.Zone() == ""
}

func validateResolver(t *offer.Task) error {
	r := t.Resolver
	switch {
	case r == nil:
		return nil
	case len(r.Hosts) > maxExtraHosts:
		return fmt.Errorf("extra hosts: %d of them (allowed: at most %d)", len(r.Hosts), maxExtraHosts)
	case len(r.Nameservers) > maxNameservers:
		return fmt.Errorf("name servers: %d of them (allowed: at most %d)", len(r.Nameservers), maxNameservers)
	case t.Image == nil:
		return fmt.Errorf("extra hosts and name servers: %d of them without an image (allowed: only with one)", len(r.Hosts)+len(r.Nameservers))
	}
	for i, h := range r.Hosts {
		if h.Name == "" || len(h.Name) > 253 || strings.Trim(strings.ToLower(h.Name), "abcdefghijklmnopqrstuvwxyz0123456789._-") != "" || !isAddress(h.Address) {
			return fmt.Errorf("extra hosts[%d] %.80q at %.80q: is not valid (allowed: a host name and an IP address)", i, h.Name, h.Address)
		}
	}
	for i, address := range r.Nameservers {
		if !isAddress(address) {
			return fmt.Errorf("name servers[%d] %.80q: is not valid (allowed: an IP address)", i, address)
		}
	}
	return nil
}

// ValidateProcess checks a task's WorkingDir, Rlimits, Resolver, Warning, StopSignal and DiskIO.
func ValidateProcess(t *offer.Task) error {
	if t.StopSignal != 0 {
		if err := (offer.Signal{Number: t.StopSignal}).Validate(); err != nil {
			return fmt.Errorf("stop %w", err)
		}
	}
	if err := t.Warning.Validate(); err != nil {
		return err
	}
	if err := validateDiskIO(t); err != nil {
		return err
	}
	if err := validateResolver(t); err != nil {
		return err
	}
	if dir := t.WorkingDir; dir != "" && (dir[0] != '/' || len(dir) > offer.MaxText || textcheck.HasControl(dir)) {
		return fmt.Errorf("working directory %.80q: is not valid (allowed: an absolute path of at most %d bytes without control characters)", dir, offer.MaxText)
	}
	for i, l := range t.Rlimits {
		switch {
		case !slices.Contains(rlimitNames, l.Name):
			return fmt.Errorf("rlimits[%d].name %.40q: is not known (allowed: %s)", i, l.Name, strings.Join(rlimitNames, ", "))
		case slices.ContainsFunc(t.Rlimits[:i], func(o offer.Rlimit) bool { return o.Name == l.Name }):
			return fmt.Errorf("rlimits[%d].name %q: is listed twice (allowed: once)", i, l.Name)
		case l.Soft > l.Hard:
			return fmt.Errorf("rlimits[%d].soft %d: is above the hard limit (allowed: at most %d)", i, l.Soft, l.Hard)
		}
	}
	return nil
}

func validateDiskIO(t *offer.Task) error {
	if t.DiskIO != (offer.DiskIO{}) && t.Executor != nil {
		return fmt.Errorf("disk limits: are set for a task of executor %.80q (allowed: for a command or a function with its own process)", t.Executor.ID)
	}
	return t.DiskIO.Validate()
}
