package raft

import (
	"strings"

	hraft "github.com/hashicorp/raft"
)

// The library counts a response for the ID that it meant to ask, but dials and pools connections by
// address alone. When an address passes to another ID, one master would vote and acknowledge entries
// for the other. So the library's transport gets a target that has both, and stream.Dial checks the
// ID in the handshake. A target is never sent or stored.

const targetSeparator = "\x00"

func peerTarget(id hraft.ServerID, address hraft.ServerAddress) hraft.ServerAddress {
	return address + targetSeparator + hraft.ServerAddress(id)
}

func splitPeerTarget(target hraft.ServerAddress) (id, address string) {
	address, id, _ = strings.Cut(string(target), targetSeparator)
	return id, address
}
