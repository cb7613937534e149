package discovery

import "net/netip"

const (
	serfPingName = "_serf_ping"
	serfAckFlag  = 1 // in a query it asks for an acknowledgement, and in a response it is one
)

// acknowledgePing answers the query of serf reachability, which has no filters.
func (s *serfPeer) acknowledgePing(query []byte) {
	c := &cursor{buf: query, pos: 1, max: len(query)}
	fields := map[string]value{}
	ok := c.eachKey(func(key string) bool {
		var err error
		switch key {
		case "LTime", "ID", "Addr", "Port", "Flags", "Name":
			fields[key], err = c.value()
		default:
			err = c.skip()
		}
		return err == nil
	})
	if !ok || string(fields["Name"].raw) != serfPingName || fields["Flags"].num&serfAckFlag == 0 {
		return
	}

	ack := []byte{serfResponse, fixMap | 4}
	ack = appendUint(appendString(ack, "LTime"), uint64(fields["LTime"].num))
	ack = appendUint(appendString(ack, "ID"), uint64(fields["ID"].num))
	ack = appendString(appendString(ack, "From"), s.name)
	ack = appendUint(appendString(ack, "Flags"), serfAckFlag)

	ip, _ := netip.AddrFromSlice(fields["Addr"].raw) // no member has an invalid one
	s.queueAnswer(netip.AddrPortFrom(ip.Unmap(), uint16(fields["Port"].num)), ack)
}
