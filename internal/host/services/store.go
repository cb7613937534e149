package services

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net/netip"
	"slices"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer"
)

const (
	catalogFile = "endpoints.json"
	resolvFile  = "resolv.conf"
)

// loadCatalog reads the stored copy. After an error the copy is empty, and the master fills it.
func loadCatalog(path string, subnet netip.Prefix) (*catalog, error) {
	data, changes, err := readWithChanges(path)
	if errors.Is(err, fs.ErrNotExist) {
		return newCatalog(subnet), nil
	}
	if err != nil {
		return newCatalog(subnet), err
	}
	return decodeCatalog(data, changes, subnet)
}

func decodeCatalog(data, changes []byte, subnet netip.Prefix) (*catalog, error) {
	c := &catalog{subnet: subnet}
	if err := json.Unmarshal(data, c); err != nil {
		return newCatalog(subnet), err
	}
	if c.Version != catalogVersion || c.Services == nil {
		return newCatalog(subnet), fmt.Errorf("format version %d (allowed: %d, with services)", c.Version, catalogVersion)
	}
	if err := replayChanges(data, changes, c.apply); err != nil {
		return newCatalog(subnet), err
	}
	maps.DeleteFunc(c.Services, func(_ string, s *service) bool { return s == nil })
	taken := map[netip.Addr]bool{subnet.Addr(): true, subnet.Addr().Next(): true}
	for _, name := range slices.Sorted(maps.Keys(c.Services)) {
		s := c.Services[name]
		if !subnet.Contains(s.IP) || taken[s.IP] { // the subnet has changed
			s.IP = netip.Addr{}
		}
		taken[s.IP] = true
	}
	c.assignIPs()
	return c, nil
}

// catalogChange is the stored format of a change; see changeLog.
type catalogChange struct {
	All      bool                            `json:"all"`
	Services map[string]*serviceChange       `json:"services,omitempty"` // nil deletes one
	Ports    []message.ServicePort           `json:"ports,omitempty"`    // as the master sends them
	Members  mapChange[string, []netip.Addr] `json:"members,omitempty"`
}

// A serviceChange has a service without its endpoints, and the changes of those.
type serviceChange struct {
	service
	Changes []message.EndpointChange `json:"changes,omitempty"`
}

func (c *catalog) apply(change *catalogChange) {
	c.All = change.All
	for name, s := range change.Services {
		if s == nil {
			delete(c.Services, name)
			continue
		}
		var endpoints []offer.Endpoint
		if old := c.Services[name]; old != nil {
			endpoints = old.Endpoints
		}
		s.Endpoints = changeEndpoints(endpoints, s.Changes)
		c.Services[name] = &s.service
	}
	c.updatePorts(change.Ports)
	if c.Members == nil && len(change.Members) > 0 {
		c.Members = map[string][]netip.Addr{}
	}
	applyChange(c.Members, change.Members)
}

// changeSince returns nil if nothing has changed.
func (c *catalog) changeSince(old *catalog) *catalogChange {
	change := &catalogChange{All: c.All, Services: map[string]*serviceChange{}, Members: diffMaps(old.Members, c.Members, slices.Equal)}
	for name, s := range diffMaps(old.Services, c.Services, (*service).storesAs) {
		if s == nil {
			change.Services[name] = nil
		} else {
			change.Services[name] = (*s).changeSince(old.Services[name])
		}
	}
	if !slices.Equal(old.Ports, c.Ports) {
		for at, p := range diffMaps(holdersOf(old.Ports), holdersOf(c.Ports), equal) {
			if p == nil {
				p = &message.ServicePort{Port: at.number, UDP: at.udp}
			}
			change.Ports = append(change.Ports, *p)
		}
	}
	if c.All == old.All && len(change.Services)+len(change.Ports)+len(change.Members) == 0 {
		return nil
	}
	return change
}

func holdersOf(ports []message.ServicePort) map[port]message.ServicePort {
	holders := make(map[port]message.ServicePort, len(ports))
	for _, p := range ports {
		holders[port{p.Port, p.UDP}] = p
	}
	return holders
}

func sameEndpoint(a, b offer.Endpoint) bool {
	return keyOf(a) == keyOf(b) && a.Slave == b.Slave && a.IP == b.IP && slices.Equal(a.Ports, b.Ports)
}

func (s *service) storesAs(other *service) bool {
	sameFlags := s.Exists == other.Exists && s.Answered == other.Answered && s.Used == other.Used
	sameAddress := s.IP == other.IP && s.Idle.Equal(other.Idle)
	return sameFlags && sameAddress && slices.EqualFunc(s.Endpoints, other.Endpoints, sameEndpoint)
}

// changeSince takes nil for a service that is new.
func (s *service) changeSince(old *service) *serviceChange {
	change := &serviceChange{service: *s}
	change.Endpoints = nil
	var before []offer.Endpoint
	if old != nil {
		before = old.Endpoints
	}
	for key, e := range diffMaps(endpointsByKey(before), endpointsByKey(s.Endpoints), sameEndpoint) {
		if e == nil {
			change.Changes = append(change.Changes, message.EndpointChange{Endpoint: offer.Endpoint{Framework: key.framework, Task: key.task}, Remove: true})
		} else {
			change.Changes = append(change.Changes, message.EndpointChange{Endpoint: *e})
		}
	}
	return change
}

// storeInBackground keeps a hung disk from delaying the rules. Only the newest copy waits for the
// disk, and flush returns when it is written.
func (d *Directory) storeInBackground() (flush func()) {
	store, newest, done := d.store, make(chan *catalog, 1), make(chan struct{})
	d.store = func(c *catalog) error {
		select {
		case <-newest:
		default:
		}
		newest <- c
		return nil
	}
	go func() {
		defer close(done)
		failing := false
		for c := range newest {
			err := store(c)
			if err != nil && !failing {
				d.cfg.Logger.Error("failed to store the endpoints; a restarted slave will serve older ones until a master leads", "err", err)
			}
			failing = err != nil
		}
	}()
	return func() {
		d.store = store
		close(newest)
		<-done
	}
}
