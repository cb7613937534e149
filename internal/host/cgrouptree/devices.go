package cgrouptree

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/meros-project/meros/isolation"
)

// defaultDevices are those that a program may expect anywhere and can harm nobody with: null, zero, full, random, urandom, tty, ptmx
// and the terminals behind it. Nodes of any kind may be made, but not opened.
var defaultDevices = []string{"c *:* m", "b *:* m", "c 1:3 rwm", "c 1:5 rwm", "c 1:7 rwm", "c 1:8 rwm", "c 1:9 rwm", "c 5:0 rwm", "c 5:2 rwm",
	"c 136:* rwm"}

func (i *Isolator) allowedDevices() []string {
	return append(defaultDevices[:len(defaultDevices):len(defaultDevices)], i.cfg.Devices...)
}

// plannedDevices returns the devices of a plan as rules of version 1.
func plannedDevices(plan *isolation.Plan) (rules []string, err error) {
	if plan == nil {
		return nil, nil
	}
	for _, d := range plan.Devices {
		kind := 'c'
		if d.Block {
			kind = 'b'
		}
		rule := fmt.Sprintf("%c %d:%d %s", kind, d.Major, d.Minor, cmp.Or(d.Access, "rw"))
		if _, ok := parsePermit(rule); !ok {
			return nil, fmt.Errorf("device %s is %q (allowed: a major below 4096, a minor below 1048576 and letters of rwm)", d.Path, rule)
		}
		rules = append(rules, rule)
	}
	return rules, nil
}

// setDevices lets a container open the devices that all may, those in own, and no others.
func (i *Isolator) setDevices(g group, own ...string) error {
	allowed := append(i.allowedDevices(), own...)
	dir, h := g.dir(devices)
	switch {
	case h == nil, h.version == 2 && i.filter == nil:
		return nil // as Lacks tells
	case h.version == 2 && len(own) > 0:
		filter, err := i.kernel.filter(permits(allowed))
		if err != nil {
			return fmt.Errorf("device filter: %w", err)
		}
		return filter(dir)
	case h.version == 2:
		return i.filter(dir)
	}
	if err := i.kernel.write(filepath.Join(dir, "devices.deny"), "a"); err != nil {
		return err
	}
	if err := writeAll(i.kernel, filepath.Join(dir, "devices.allow"), allowed...); err != nil {
		return fmt.Errorf("device %w", err)
	}
	return nil
}

// A permit is what may be done with a device, or with all that are alike.
type permit struct {
	kind         byte  // 'b' or 'c', or 'a' for both
	major, minor int32 // or anyNumber
	rights       int32 // a sum
}

const (
	anyNumber = -1

	mayMake, mayRead, mayWrite = 1, 2, 4 // as the kernel counts them
)

// parsePermit reads what version 1 takes: KIND MAJOR:MINOR RIGHTS. Of all kinds, the kernel permits everything, whatever follows.
func parsePermit(s string) (p permit, ok bool) {
	kind, rest, _ := strings.Cut(s, " ")
	numbers, rights, _ := strings.Cut(rest, " ")
	major, minor, _ := strings.Cut(numbers, ":")
	if kind != "b" && kind != "c" && s != "a *:* rwm" || len(rights) < 1 || len(rights) > 3 {
		return permit{}, false
	}
	p.kind = kind[0]
	for _, r := range rights {
		switch r {
		case 'r':
			p.rights |= mayRead
		case 'w':
			p.rights |= mayWrite
		case 'm':
			p.rights |= mayMake
		default:
			return permit{}, false
		}
	}
	var okMajor, okMinor bool
	p.major, okMajor = parseNumber(major, 12)
	p.minor, okMinor = parseNumber(minor, 20)
	return p, okMajor && okMinor
}

// parseNumber reads a part of a device's number, which has so many bits.
func parseNumber(s string, bits int) (int32, bool) {
	if s == "*" {
		return anyNumber, true
	}
	n, err := strconv.ParseUint(s, 10, bits)
	return int32(n), err == nil
}

// permits are those of a list that is valid. As with version 1, what several lines say of the same device adds up.
func permits(list []string) []permit {
	var all []permit
	for _, s := range list {
		p, _ := parsePermit(s)
		same := slices.IndexFunc(all, func(q permit) bool { return q.kind == p.kind && q.major == p.major && q.minor == p.minor })
		if same < 0 {
			all = append(all, p)
		} else {
			all[same].rights |= p.rights
		}
	}
	return all
}
