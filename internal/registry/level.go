package registry

// OldestLevel is the feature level that the log begins with. The level says what a master must be able to read to follow the log. It rises by SetLevel once
// all masters can read more; before that no command of a kind that needs more is written, so that masters of two versions work together.
//
// A new field of an old command, or another meaning, needs a new level too: older masters skip the one and do not know of the other. Apply must leave both
// aside below that level, whatever the entry holds.
const OldestLevel = 4

// preemptLevel adds a role's preempt mode and a drain's deadline.
const preemptLevel = 5

// itemLevel adds the item table.
const itemLevel = 6

// TenantLevel adds the access policy's secrets, names, admission rules and caps. Older masters cannot
// parse such a policy, and would deny everything.
const TenantLevel = 7

// newest has the newest kind of command of each level. A kind that no level has yet is never written.
var newest = [...]OpKind{OldestLevel: OpSetLevel, preemptLevel: OpSetPreempt, itemLevel: OpChangeItems, TenantLevel: OpChangeItems}

// NewestLevel is what this program can read.
const NewestLevel = uint32(len(newest) - 1)

// Needs is the level that the log must have before a command of kind k is written.
func Needs(k OpKind) uint32 {
	level := uint32(OldestLevel)
	for level <= NewestLevel && newest[level] < k {
		level++
	}
	return level
}

// SetLevel raises the level of the log. Masters that cannot read it end there.
type SetLevel struct{ Level uint32 }

// OpKind implements Op.
func (*SetLevel) OpKind() OpKind { return OpSetLevel }

// Level is what a master must be able to read to follow the log from here on.
func (s *State) Level() uint32 { return s.head.Level }
