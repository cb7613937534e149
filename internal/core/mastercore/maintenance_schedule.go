package mastercore

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/offer"
)

// MaxMachines is how many machines a maintenance schedule may name.
const MaxMachines = 1000

// The registry item that holds the schedule, as JSON.
const scheduleKind, scheduleKey = "maintenance", "schedule"

// A Schedule is the cluster's planned maintenance. It is replaced as a whole and never changed.
type Schedule struct {
	Windows []message.Window  `json:"windows"`
	Down    []message.Machine `json:"down,omitempty"` // each is also in a window
}

func loadSchedule(items *registry.Items) (s Schedule) {
	if it, ok := items.Get(scheduleKind, scheduleKey); ok {
		_ = json.Unmarshal(it.Value, &s) // only change wrote it, and the log has checksums
	}
	return s
}

// change returns the registry command that stores the schedule.
func (s Schedule) change() *registry.ChangeItems {
	c := registry.ItemChange{Kind: scheduleKind, Key: scheduleKey, Version: registry.AnyVersion}
	if len(s.Windows) > 0 {
		c.Value, _ = json.Marshal(s) // validateWindows has checked the times
	}
	return &registry.ChangeItems{Changes: []registry.ItemChange{c}}
}

// after returns the schedule that an operator's call leads to.
func (s Schedule) after(m *message.Operate) (Schedule, error) {
	if m.Verb == message.VerbSchedule {
		scheduled, err := validateWindows(m.Windows)
		if i := slices.IndexFunc(s.Down, func(d message.Machine) bool { return !scheduled[d] }); err == nil && i >= 0 {
			err = fmt.Errorf("machine %s: is down and cannot leave the schedule (allowed: bring it up first)", short(s.Down[i].String()))
		}
		return Schedule{m.Windows, s.Down}, err
	}
	named := map[message.Machine]bool{} // never ranged over
	if err := addMachines(named, "machines", m.Machines); err != nil {
		return s, err
	}
	scheduled, _ := validateWindows(s.Windows)
	for _, x := range m.Machines {
		switch down := slices.Contains(s.Down, x); {
		case !scheduled[x]:
			return s, fmt.Errorf("machine %s: is not in the maintenance schedule", short(x.String()))
		case down && m.Verb == message.VerbMachinesDown:
			return s, fmt.Errorf("machine %s: is down already", short(x.String()))
		case !down && m.Verb == message.VerbMachinesUp:
			return s, fmt.Errorf("machine %s: is not down", short(x.String()))
		}
	}
	if m.Verb == message.VerbMachinesDown {
		return Schedule{s.Windows, slices.Concat(s.Down, m.Machines)}, nil
	}
	others := func(list []message.Machine) []message.Machine {
		return slices.DeleteFunc(slices.Clone(list), func(x message.Machine) bool { return named[x] })
	}
	next := Schedule{Down: others(s.Down)}
	for _, w := range s.Windows {
		w.Machines = others(w.Machines)
		if len(w.Machines) > 0 {
			next.Windows = append(next.Windows, w)
		}
	}
	return next, nil
}

// validateWindows returns the set of scheduled machines.
func validateWindows(windows []message.Window) (map[message.Machine]bool, error) {
	set := map[message.Machine]bool{}
	for i, w := range windows {
		field := fmt.Sprintf("windows[%d]", i)
		switch year := w.Start.UTC().Year(); {
		case w.Duration < 0:
			return nil, fmt.Errorf("%s: duration %v is negative", field, w.Duration)
		case year < 1970 || year > 2200:
			return nil, fmt.Errorf("%s: starts in the year %d (allowed: 1970 to 2200)", field, year)
		}
		if err := addMachines(set, field, w.Machines); err != nil {
			return nil, err
		}
	}
	return set, nil
}

func addMachines(set map[message.Machine]bool, field string, list []message.Machine) error {
	if len(list) == 0 {
		return fmt.Errorf("%s: names no machine", field)
	}
	for _, m := range list {
		switch {
		case m == message.Machine{}:
			return fmt.Errorf("%s: a machine has neither a host name nor an IP address", field)
		case len(m.Hostname) > 255 || len(m.IP) > 45:
			return fmt.Errorf("%s: machine %s is too long (allowed: a host name of 255 bytes and an IP address of 45)", field, short(m.String()))
		case set[m]:
			return fmt.Errorf("%s: machine %s is named twice", field, short(m.String()))
		case len(set) == MaxMachines:
			return fmt.Errorf("%s: too many machines (allowed: at most %d in all)", field, MaxMachines)
		}
		set[m] = true
	}
	return nil
}

// scheduleIndex finds the machine of a slave, by host name or else by IP address. It is never
// ranged over.
type scheduleIndex map[message.Machine][]Maintenance

func (s Schedule) index() scheduleIndex {
	x := scheduleIndex{}
	for _, w := range s.Windows {
		for _, m := range w.Machines {
			key := m
			if key.Hostname != "" {
				key.IP = ""
			}
			x[key] = append(x[key], Maintenance{Machine: m, Down: slices.Contains(s.Down, m),
				Unavailability: offer.Unavailability{Start: w.Start, Duration: w.Duration}})
		}
	}
	return x
}

// find returns a slave's maintenance, or nil. A machine with both fields must match in both,
// unless the slave advertises a name and so has no known IP address. If several machines match,
// one that is down wins.
func (x scheduleIndex) find(s *offer.Slave) (found *Maintenance) {
	if len(x) == 0 {
		return nil
	}
	ip := strings.Trim(s.Address[:max(strings.LastIndexByte(s.Address, ':'), 0)], "[]")
	if !strings.Contains(ip, ":") && strings.Trim(ip, "0123456789.") != "" {
		ip = ""
	}
	for _, m := range slices.Concat(x[message.Machine{Hostname: strings.ToLower(s.Hostname)}], x[message.Machine{IP: ip}]) {
		if (ip == "" || m.Machine.IP == "" || m.Machine.IP == ip) && (found == nil || m.Down && !found.Down) {
			found = &m
		}
	}
	return found
}
