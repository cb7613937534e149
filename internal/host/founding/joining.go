package founding

import (
	"crypto/rand"
	"slices"
	"strings"

	"github.com/meros-project/meros/election/raft"
	"github.com/meros-project/meros/internal/auth/ca"
)

// JoiningID returns the Raft ID for a master that joins with an empty directory.
func (c Settings) JoiningID(address string) string {
	if c.ReplacesMember(address) { // that member may have voted, so its ID is never used again
		return raft.DeriveID(address) + "-" + strings.ToLower(rand.Text()[:8])
	}
	return raft.DeriveID(address) // so that it can be added by its address alone
}

// ReplacesMember reports whether a token has just admitted an empty master at a member's address.
func (c Settings) ReplacesMember(address string) bool {
	if c.Credentials == nil || !raft.IsNew(c.raftDir()) {
		return false
	}
	id := ca.Of(c.Credentials.TLS())
	state, _ := id.State()
	return id.WantsVote() && slices.Contains(state.Masters, address)
}
