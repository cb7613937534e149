package registry

import (
	"slices"

	"github.com/meros-project/meros/internal/base/keptprefix"
	"github.com/meros-project/meros/internal/core/kvtable"
	"github.com/meros-project/meros/offer/keyvalue"
)

// expandChanges returns a commit with whole values. It stops at a change that does not fit the stored
// value, and when it has copied more than a commit may have. The commit is then refused for its
// condition or its size.
func (st *store) expandChanges(changes []keyvalue.Change, level uint32) ([]keyvalue.Change, error) {
	isShortened := func(c keyvalue.Change) bool {
		return keptprefix.Is(uint64(c.If)) || keptprefix.IsPatch(uint64(c.If)) && level >= patchLevel
	}
	if !slices.ContainsFunc(changes, isShortened) {
		return changes, nil
	}

	changes = slices.Clone(changes) // they belong to the command
	copied := 0
	for i, c := range changes {
		if !isShortened(c) {
			continue
		}
		stored, err := st.table.Value(c.Key)
		if err != nil {
			return nil, err
		}
		value, n, ok := expandChange(c, stored)
		if !ok || copied > kvtable.MaxCommit {
			break
		}
		copied += n
		changes[i].Value = value
		changes[i].If = keyvalue.Any
	}
	return changes, nil
}

// expandChange returns the whole value of a change, and how much of it counts as copied.
func expandChange(c keyvalue.Change, stored []byte) (value []byte, copied int, ok bool) {
	if keptprefix.IsPatch(uint64(c.If)) {
		value, ok = keptprefix.Apply(stored, c.Value, uint64(c.If), kvtable.MaxCommit)
		return value, len(value), ok
	}
	prefix, ok := keptprefix.Of(stored, uint64(c.If))
	return slices.Concat(prefix, c.Value), len(prefix), ok
}
