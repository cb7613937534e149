package discovery

import (
	"bytes"
	"context"
	"net/netip"

	"github.com/hashicorp/memberlist"
)

// A relay is the answer to a query on its way to the member that asked. Serf agents send copies of
// an answer through random members, in case the direct packet is lost.
type relay struct {
	to      memberlist.Address
	payload []byte
}

// queueRelay accepts a message that consists of a destination and the answer to forward.
func (s *serfPeer) queueRelay(msg []byte) {
	c := &cursor{buf: msg, pos: 1, max: len(msg)}
	to, ok := readRelayDestination(c)
	if !ok || c.pos == len(msg) || msg[c.pos] != serfResponse {
		return
	}
	s.queueAnswer(to, bytes.Clone(msg[c.pos:]))
}

// queueAnswer sends only to members, so that nobody can aim this node at another host.
func (s *serfPeer) queueAnswer(to netip.AddrPort, answer []byte) {
	member, ok := s.table.nameAt(to.String())
	if !ok {
		return
	}
	select {
	case s.relays <- relay{memberlist.Address{Addr: to.String(), Name: member}, answer}:
	default: // like a lost packet
	}
}

// forwardRelays sends the queued answers until ctx ends.
func (s *serfPeer) forwardRelays(ctx context.Context, list *memberlist.Memberlist) {
	for {
		select {
		case r := <-s.relays:
			_ = list.SendToAddress(r.to, r.payload) // best effort, like the original packet
		case <-ctx.Done():
			return
		}
	}
}

// readRelayDestination reads a map whose key DestAddr holds a map with IP and Port.
func readRelayDestination(c *cursor) (netip.AddrPort, bool) {
	var ip netip.Addr
	var port uint16
	ok := c.eachKey(func(key string) bool {
		if key != "DestAddr" {
			return c.skip() == nil
		}
		return c.eachKey(func(key string) bool {
			v, err := c.value()
			switch key {
			case "IP":
				ip, _ = netip.AddrFromSlice(v.raw)
			case "Port":
				port = uint16(v.num)
			}
			return err == nil
		})
	})
	return netip.AddrPortFrom(ip.Unmap(), port), ok && ip.IsValid()
}

// eachKey reads a map. readValue must consume the value of each key, and report whether it could.
func (c *cursor) eachKey(readValue func(key string) bool) bool {
	n, isMap, err := c.container()
	if err != nil || !isMap {
		return false
	}
	for range n / 2 {
		key, err := c.value()
		if err != nil || !readValue(string(key.raw)) {
			return false
		}
	}
	return true
}
