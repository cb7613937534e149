package backupwriter

import (
	"context"
	"fmt"
	"time"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/offer"
)

// raftElector recognizes Raft, which a master need not link. A restore writes its directory.
// It is no ability that a plug-in can offer, so it has a method that package election does not declare.
type raftElector interface {
	election.Replacer
	Self(ctx context.Context) (election.Peer, error)
}

// electorProblems reports an elector that meros.Restore would refuse.
func electorProblems(elector election.Elector, since time.Time) []offer.Problem {
	switch elector.(type) {
	case election.Restorable, raftElector:
		return nil
	}
	return []offer.Problem{{Code: "elector-not-restorable", Kind: "cluster", Since: since,
		Message: fmt.Sprintf("writes backups that cannot be restored into its elector, %T", elector),
		Advice: "Implement election.Restorable; see docs/plugins.md. Until then, the backups restore only to Raft or ZooKeeper, " +
			"and masters that lose their log found an empty cluster."}}
}
