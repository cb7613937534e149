package services

import (
	"maps"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"

	"github.com/miekg/dns"
)

// memberDomain is the name below which the members of the gossip resolve.
const memberDomain = "serf"

// updateMembers takes the gossip's present members. They are stored for the standby.
func (s *Server) updateMembers() {
	var members map[string][]netip.Addr
	if s.cfg.Members != nil {
		members = s.cfg.Members()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if !maps.EqualFunc(members, s.catalog.Members, slices.Equal) {
		s.catalog.Members, s.dirty = members, true
	}
}

// answerMember answers for a name of the gossip's members, and reports whether it is one. A service
// that has the same name is hidden: no task may take a member's traffic.
func (s *Server) answerMember(reply *dns.Msg, asked dns.Question) bool {
	s.mu.Lock()
	members := s.served.Members
	s.mu.Unlock()
	name, below := strings.CutSuffix("."+dns.CanonicalName(asked.Name), "."+memberDomain+"."+zone)
	if !below || len(members) == 0 {
		return false
	}
	ips, found := members[strings.TrimPrefix(name, ".")]
	for _, ip := range ips {
		if asked.Qtype == dns.TypeA && ip.Is4() {
			reply.Answer = append(reply.Answer, recordA(asked.Name, ip, endpointTTL))
		}
	}
	rand.Shuffle(len(reply.Answer), func(i, j int) { reply.Answer[i], reply.Answer[j] = reply.Answer[j], reply.Answer[i] })
	for other := range members {
		if found {
			break
		}
		found = strings.HasSuffix(other, name) // a parent exists, without records
	}
	return found
}
