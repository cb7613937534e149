package slave

import (
	"time"

	"github.com/meros-project/meros/internal/core/slavecore"
	"github.com/meros-project/meros/offer"
)

// stateMachine is a *slavecore.Core. The interface keeps the core's types, and the cost of
// compiling them, out of the packages that import this one.
type stateMachine interface {
	Step(now time.Time, ev slavecore.Event, out []slavecore.Effect) []slavecore.Effect
	Deadline() time.Time
	SlaveID() offer.SlaveID
	Cluster() offer.ClusterID
	Reign() uint64
	Registered() bool
	Compact() []slavecore.Record
	Config() slavecore.Config
}
