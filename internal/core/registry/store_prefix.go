package registry

import (
	"slices"

	"github.com/meros-project/meros/internal/base/keptprefix"
	"github.com/meros-project/meros/internal/core/kvtable"
	"github.com/meros-project/meros/offer/keyvalue"
)

func keepsPrefix(c keyvalue.Change) bool { return keptprefix.Is(uint64(c.If)) }

// expandPrefixes returns a commit with whole values. It stops at a prefix that is not stored, and when
// it has copied more than a commit may have. The commit is then refused for its condition or its size.
func (st *store) expandPrefixes(changes []keyvalue.Change) ([]keyvalue.Change, error) {
	if !slices.ContainsFunc(changes, keepsPrefix) {
		return changes, nil
	}
	changes = slices.Clone(changes) // they belong to the command
	copied := 0
	for i, c := range changes {
		if !keepsPrefix(c) {
			continue
		}
		stored, err := st.table.Value(c.Key)
		if err != nil {
			return nil, err
		}
		prefix, ok := keptprefix.Of(stored, uint64(c.If))
		if !ok || copied > kvtable.MaxCommit {
			break
		}
		copied += len(prefix)
		changes[i].Value = slices.Concat(prefix, c.Value)
		changes[i].If = keyvalue.Any
	}
	return changes, nil
}
