package founding

import (
	"context"
	"crypto/rand"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/meros-project/meros/election/raft"
	"github.com/meros-project/meros/internal/auth/ca"
	"github.com/meros-project/meros/internal/storage/datadir"
)

// JoiningID returns the Raft ID for a master that joins with an empty directory.
func (c Settings) JoiningID(address string) string {
	if c.ReplacesMember(address) { // that member may have voted, so its ID is never used again
		return datadir.DeriveID(address) + "-" + strings.ToLower(rand.Text()[:8])
	}
	return datadir.DeriveID(address) // so that it can be added by its address alone
}

// ReplacesMember reports whether a token has just admitted an empty master at a member's address.
func (c Settings) ReplacesMember(address string) bool {
	if c.Credentials == nil || !datadir.IsNew(c.raftDir()) {
		return false
	}
	id := ca.Of(c.Credentials.TLS())
	state, _ := id.State()
	return id.WantsVote() && slices.Contains(state.Masters, address)
}

// checkNotSuperseded refuses a master that was given a token of a restored cluster, but has kept its
// former log. With the other former masters it would elect a second leader.
func (c Settings) checkNotSuperseded(ctx context.Context) error {
	hasLog := c.usesRaft() && c.hasMasterDir() && restoreDir(c.raftDir()).has(raftLogFile)
	if !hasLog || c.Credentials == nil {
		return nil
	}
	objection := ca.Of(c.Credentials.TLS()).CheckNotSuperseded(ctx, c.Address)
	if objection == nil {
		return nil
	}
	if members, _ := raft.StoredMembers(c.raftDir()); len(members) == 0 {
		return nil // it waits to be added, or the elector reports a log that cannot be read
	}
	return fmt.Errorf("meros: %w. To join that cluster, move the contents of %s and %s aside, and start with a new join token",
		objection, c.raftDir(), filepath.Dir(c.Credentials.Files().Key))
}
