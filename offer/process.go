package offer

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
)

// An Rlimit is a resource limit of a task's processes, as setrlimit(2) sets it. math.MaxUint64 is unlimited.
type Rlimit struct {
	Name       string // core, fsize, memlock, nofile, nproc or stack
	Soft, Hard uint64
}

var rlimitNames = []string{"core", "fsize", "memlock", "nofile", "nproc", "stack"}

// A Resolver changes how a container looks up names.
type Resolver struct {
	Hosts       []HostEntry // added to /etc/hosts; at most 256
	Nameservers []string    // IP addresses that replace those of /etc/resolv.conf; at most 3
}

// A HostEntry is a line of /etc/hosts.
type HostEntry struct{ Name, Address string }

// The limits of a Resolver. C libraries read no more than three servers.
const maxExtraHosts, maxNameservers = 256, 3

func isAddress(text string) bool {
	a, err := netip.ParseAddr(text)
	return err == nil && a.Zone() == ""
}

func validateResolver(t *Task) error {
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
func ValidateProcess(t *Task) error {
	if t.StopSignal != 0 {
		if err := (Signal{Number: t.StopSignal}).Validate(); err != nil {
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
	if dir := t.WorkingDir; dir != "" && (dir[0] != '/' || len(dir) > MaxText || hasControl(dir)) {
		return fmt.Errorf("working directory %.80q: is not valid (allowed: an absolute path of at most %d bytes without control characters)", dir, MaxText)
	}
	for i, l := range t.Rlimits {
		switch {
		case !slices.Contains(rlimitNames, l.Name):
			return fmt.Errorf("rlimits[%d].name %.40q: is not known (allowed: %s)", i, l.Name, strings.Join(rlimitNames, ", "))
		case slices.ContainsFunc(t.Rlimits[:i], func(o Rlimit) bool { return o.Name == l.Name }):
			return fmt.Errorf("rlimits[%d].name %q: is listed twice (allowed: once)", i, l.Name)
		case l.Soft > l.Hard:
			return fmt.Errorf("rlimits[%d].soft %d: is above the hard limit (allowed: at most %d)", i, l.Soft, l.Hard)
		}
	}
	return nil
}
