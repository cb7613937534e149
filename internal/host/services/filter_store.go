package services

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/netip"
	"time"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer"
)

const filterFormat = 1

// filterState is the stored format.
type filterState struct {
	Format   int                         `json:"format"`
	IP       string                      `json:"ip"`      // at which other slaves guard this one's ports
	Version  uint64                      `json:"version"` // of this slave's guard
	Since    map[string]uint64           `json:"since"`   // the first version with each private container
	Guards   map[offer.SlaveID]heldGuard `json:"guards"`
	Admitted map[offer.SlaveID]admission `json:"admitted"`
}

type heldGuard struct {
	message.Guard
	Away    bool      `json:",omitzero"` // its slave is unreachable or gone
	Expires time.Time `json:",omitzero"`
}

type admission struct {
	From    netip.Addr
	Version uint64
	Expires time.Time `json:",omitzero"`

	run uint64 // in which the slave has confirmed; zero after a restart
}

// filterChange is the stored format of a change; see changeLog.
type filterChange struct {
	IP       string                              `json:"ip"`
	Version  uint64                              `json:"version"`
	Since    mapChange[string, uint64]           `json:"since,omitempty"`
	Guards   mapChange[offer.SlaveID, heldGuard] `json:"guards,omitempty"`
	Admitted mapChange[offer.SlaveID, admission] `json:"admitted,omitempty"`
}

func (s filterState) clone() *filterState {
	s.Since, s.Guards, s.Admitted = maps.Clone(s.Since), maps.Clone(s.Guards), maps.Clone(s.Admitted)
	return &s
}

// decodeFilterState returns an empty state with an error.
func decodeFilterState(data, changes []byte) (filterState, error) {
	var s filterState
	err := json.Unmarshal(data, &s)
	complete := s.Since != nil && s.Guards != nil && s.Admitted != nil
	if err == nil && (s.Format != filterFormat || !complete) {
		err = fmt.Errorf("format version %d (allowed: %d, with all fields)", s.Format, filterFormat)
	}
	if err == nil {
		err = replayChanges(data, changes, func(c *filterChange) {
			s.IP, s.Version = c.IP, c.Version
			applyChange(s.Since, c.Since)
			applyChange(s.Guards, c.Guards)
			applyChange(s.Admitted, c.Admitted)
		})
	}
	if err != nil {
		s = filterState{Format: filterFormat, Since: map[string]uint64{}, Guards: map[offer.SlaveID]heldGuard{}, Admitted: map[offer.SlaveID]admission{}}
	}
	return s, err
}

// changeSince returns nil if nothing has changed.
func (s *filterState) changeSince(old *filterState) *filterChange {
	sameGuard := func(a, b heldGuard) bool { // its version stands for its ports
		return a.Version == b.Version && a.IP == b.IP && a.Away == b.Away && a.Expires.Equal(b.Expires)
	}
	c := &filterChange{IP: s.IP, Version: s.Version, Since: diffMaps(old.Since, s.Since, equal),
		Guards: diffMaps(old.Guards, s.Guards, sameGuard), Admitted: diffMaps(old.Admitted, s.Admitted, equal)}
	if s.IP == old.IP && s.Version == old.Version && len(c.Since)+len(c.Guards)+len(c.Admitted) == 0 {
		return nil
	}
	return c
}
