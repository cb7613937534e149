package services

import (
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"
)

// unanswered returns the addresses that were recently sent a SYN, and have answered none.
func unanswered(table string) ([]netip.AddrPort, error) {
	tried, err := readSet(table, "tried")
	if err != nil || len(tried) == 0 {
		return nil, err
	}
	answered, err := readSet(table, "answered")
	if err != nil {
		return nil, err
	}
	maps.DeleteFunc(tried, func(a netip.AddrPort, _ bool) bool { return answered[a] })
	return slices.Collect(maps.Keys(tried)), nil
}

// readSet lists an nftables set of addresses and ports. It is called too often to start nft for it.
func readSet(table, set string) (map[netip.AddrPort]bool, error) {
	request := nl.NewNetlinkRequest(unix.NFNL_SUBSYS_NFTABLES<<8|unix.NFT_MSG_GETSETELEM, unix.NLM_F_DUMP)
	request.AddData(&nl.Nfgenmsg{NfgenFamily: unix.NFPROTO_IPV4})
	request.AddData(nl.NewRtAttr(unix.NFTA_SET_ELEM_LIST_TABLE, nl.ZeroTerminated(table)))
	request.AddData(nl.NewRtAttr(unix.NFTA_SET_ELEM_LIST_SET, nl.ZeroTerminated(set)))
	replies, err := request.Execute(unix.NETLINK_NETFILTER, 0)
	if err != nil && !errors.Is(err, nl.ErrDumpInterrupted) { // an incomplete list costs at most a probe
		return nil, fmt.Errorf("list the nftables set %s: %w", set, err)
	}
	found := map[netip.AddrPort]bool{}
	for _, reply := range replies {
		for _, key := range nestedValues(reply[nl.SizeofNfgenmsg:], unix.NFTA_SET_ELEM_LIST_ELEMENTS, unix.NFTA_LIST_ELEM, unix.NFTA_SET_ELEM_KEY, unix.NFTA_DATA_VALUE) {
			if len(key) >= 6 {
				found[netip.AddrPortFrom(netip.AddrFrom4([4]byte(key)), binary.BigEndian.Uint16(key[4:]))] = true
			}
		}
	}
	return found, nil
}

// nestedValues returns the values at a path of netlink attributes.
func nestedValues(data []byte, path ...uint16) (values [][]byte) {
	if len(path) == 0 {
		return [][]byte{data}
	}
	attributes, _ := nl.ParseRouteAttr(data)
	for _, a := range attributes {
		if a.Attr.Type&nl.NLA_TYPE_MASK == path[0] {
			values = append(values, nestedValues(a.Value, path[1:]...)...)
		}
	}
	return values
}

// forgetAttempts drops the connections that still wait for one of the backends, so that their next
// SYN is balanced again. Established connections stay.
func forgetAttempts(backends map[netip.AddrPort]bool) error {
	_, err := netlink.ConntrackDeleteFilters(netlink.ConntrackTable, unix.AF_INET, attemptsTo(backends))
	return err
}

type attemptsTo map[netip.AddrPort]bool

func (backends attemptsTo) MatchConntrackFlow(flow *netlink.ConntrackFlow) bool {
	tcp, ok := flow.ProtoInfo.(*netlink.ProtoInfoTCP)
	ip, _ := netip.AddrFromSlice(flow.Reverse.SrcIP.To4())
	return ok && tcp.State == nl.TCP_CONNTRACK_SYN_SENT && backends[netip.AddrPortFrom(ip, flow.Reverse.SrcPort)]
}
