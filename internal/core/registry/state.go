package registry

import (
	"github.com/meros-project/meros/internal/base/ordered"
	"github.com/meros-project/meros/internal/core/kvtable"
	"github.com/meros-project/meros/offer"
)

// State is the replicated state. It belongs to the one goroutine that applies the log; others read a View.
type State struct {
	header     Header
	slaves     ordered.Map[uint64, *SlaveRecord]
	gone       ordered.Map[uint64, struct{}]
	frameworks ordered.Map[uint64, *FrameworkRecord]
	roles      ordered.Map[string, *RoleRecord]
	history    ordered.Map[uint64, *KeyRecord] // the last MaxKeys commands by number
	keys       map[Key]uint64                  // indexes history; never ranged over
	stores     ordered.Map[uint64, *store]     // by framework number
	storeBytes int64                           // of all of them
	items      *Items
	views      uint64 // counts the views made, for copy-on-write of stores

	backing kvtable.Backing // nil keeps all values in memory
	failure error           // see Err

	view *View // the cached current view; nil after a change
}

// New returns the state before the first entry.
//
//go:noinline
func New() *State {
	return &State{
		slaves:     ordered.NewMap[uint64, *SlaveRecord](),
		gone:       ordered.NewMap[uint64, struct{}](),
		frameworks: ordered.NewMap[uint64, *FrameworkRecord](),
		roles:      ordered.NewMap[string, *RoleRecord](),
		history:    ordered.NewMap[uint64, *KeyRecord](),
		keys:       map[Key]uint64{},
		stores:     ordered.NewMap[uint64, *store](),
	}
}

// Apply applies one entry and returns a result for each of its commands. A command that is not
// allowed is refused in its Result and changes nothing, except that its key is remembered.
func (s *State) Apply(e Entry) []Result {
	s.view = nil
	results := make([]Result, len(e.Commands))
	refuseAll := func(r *offer.Refusal) []Result {
		for i := range results {
			results[i].Err = r
		}
		return results
	}
	if len(e.Commands) > MaxCommands {
		return refuseAll(refuse(offer.ReasonTooLarge, "entry: %d commands are more than the allowed %d", len(e.Commands), MaxCommands))
	}
	for i := range e.Commands {
		c := &e.Commands[i]
		_, opens := c.Op.(*Open)
		_, skips := c.Op.(*Skip)
		switch {
		case opens && i > 0:
			results[i].Err = refuse(offer.ReasonInvalidField, "open: must be the first command of its entry")
		case opens && i == 0:
			results[0] = s.applyOnce(c)
			e.Reign = results[0].Reign
		case skips && (i != 1 || e.Commands[0].Op.OpKind() != OpOpen):
			results[i].Err = refuse(offer.ReasonInvalidField, "skip: must come right after open")
		case e.Reign != s.header.Reign || s.header.Reign == 0:
			results[i].Err = refuse(offer.ReasonOldReign, "entry of reign %d in reign %d", e.Reign, s.header.Reign)
		default:
			results[i] = s.applyOnce(c)
			e.Reign = s.header.Reign // Skip may have advanced it
		}
	}
	return results
}

// applyOnce applies a command, or returns the remembered result of its key.
func (s *State) applyOnce(c *Command) Result {
	if c.Key == (Key{}) {
		return Result{Err: refuse(offer.ReasonInvalidField, "key: must not be zero")}
	}
	if seq, ok := s.keys[c.Key]; ok {
		if r, ok := s.history.Get(seq); ok {
			return r.Result
		}
	}
	switch op := c.Op.(type) {
	case *Confirm:
		return Result{}
	case *CommitStore: // deduplicated by its sequence number
		return s.commitStore(op)
	case *ReadStore:
		return s.readStore(op)
	}
	r := s.apply(c.Op)
	s.header.Commands++
	s.rememberKey(&KeyRecord{Seq: s.header.Commands, Key: c.Key, Result: r})
	return r
}

func (s *State) rememberKey(r *KeyRecord) {
	s.history.Set(r.Seq, r)
	s.keys[r.Key] = r.Seq
	for s.history.Len() > MaxKeys {
		_, old, _ := s.history.PopMin()
		delete(s.keys, old.Key)
	}
}

// View returns a snapshot of the state in constant time. Any goroutine may read it, for any length
// of time.
func (s *State) View() *View {
	if s.view == nil {
		s.view = &View{
			header: s.header, slaves: ordered.Copy(s.slaves), gone: ordered.Copy(s.gone), frameworks: ordered.Copy(s.frameworks), roles: ordered.Copy(s.roles),
			history: ordered.Copy(s.history), stores: ordered.Copy(s.stores), items: s.items, failure: s.failure,
		}
		s.views++
	}
	return s.view
}

// Skip advances the reign and the ID counters by these amounts. A restore needs it: the cluster may
// have issued more values after its snapshot was saved, and those must not be issued again.
func (s *State) Skip(reigns uint64, slaves, frameworks uint32) {
	s.view = nil
	s.header.Reign += reigns
	s.header.NextSlave += uint64(slaves)
	s.header.NextFramework += uint64(frameworks)
}
