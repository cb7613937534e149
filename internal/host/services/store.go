package services

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net/netip"
	"os"
	"slices"
)

const (
	catalogFile = "endpoints.json"
	resolvFile  = "resolv.conf"
)

// loadCatalog reads the stored copy. After an error the copy is empty, and the master fills it.
func loadCatalog(path string, subnet netip.Prefix) (*catalog, error) {
	data, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return newCatalog(subnet), nil
	}
	if err != nil {
		return newCatalog(subnet), err
	}
	return decodeCatalog(data, subnet)
}

func decodeCatalog(data []byte, subnet netip.Prefix) (*catalog, error) {
	c := &catalog{subnet: subnet}
	if err := json.Unmarshal(data, c); err != nil {
		return newCatalog(subnet), err
	}
	if c.Version != catalogVersion || c.Services == nil {
		return newCatalog(subnet), fmt.Errorf("format version %d (allowed: %d, with services)", c.Version, catalogVersion)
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

// save replaces the stored copy. It is not flushed: a host that crashes loses its tasks too.
func (c *catalog) save(path string) error {
	data, err := json.Marshal(c)
	if err != nil {
		return err
	}
	if err := os.WriteFile(path+".new", data, 0o600); err != nil {
		return err
	}
	return os.Rename(path+".new", path)
}

// storeInBackground keeps a hung disk from delaying the rules. Only the newest copy waits for the
// disk, and flush returns when it is written.
func (s *Server) storeInBackground() (flush func()) {
	store, newest, done := s.store, make(chan *catalog, 1), make(chan struct{})
	s.store = func(c *catalog) error {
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
				s.cfg.Logger.Error("failed to store the endpoints; a restarted slave will serve older ones until a master leads", "err", err)
			}
			failing = err != nil
		}
	}()
	return func() {
		s.store = store
		close(newest)
		<-done
	}
}
