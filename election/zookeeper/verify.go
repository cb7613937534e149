package zookeeper

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/internal/storage/integrity"
)

// Verify checks the files in a master's data directory and changes none of them. It does not
// contact the ensemble. An error about the content of a file wraps election.ErrDamaged.
func Verify(dir string) error {
	if _, err := election.ReadIdentity(dir); err != nil {
		return err
	}
	return (&Elector{folder: &election.Folder{Dir: dir}}).recall()
}

// checkLogEnd makes sure that the log has no node beyond the last applied entry. Reading stops at a
// missing node, so a new leader would otherwise drop the committed entries after it. It must be
// called after bump and catchUp, when only a new leader could append.
func (e *Elector) checkLogEnd(s *session, version int32) error {
	names, err := s.children(e.base() + "/log")
	if err != nil || len(names) == 0 {
		return s.explain(e.base()+"/log", err)
	}
	last := slices.Max(names)
	if index, err := strconv.ParseUint(last, 10, 64); err != nil || index <= e.applied {
		return nil
	}
	if _, stat, err := s.get(e.termPath()); err != nil || stat.Version != version {
		return s.explain(e.termPath(), err) // there is a new leader, which fences this one
	}
	return fmt.Errorf("%w: node %s is missing, but the log goes on to node %s", ErrDamaged, e.entryPath(e.applied+1), last)
}

// verifyProposals reports an entry that changed in memory after it was proposed. On the ensemble,
// the checksum of its node protects it.
func verifyProposals(first uint64, batch []proposal) error {
	for i, p := range batch {
		if integrity.Checksum(p.entry) != p.sum {
			return fmt.Errorf("zookeeper: entry %d changed in memory after it was proposed: its checksum does not match", first+uint64(i))
		}
	}
	return nil
}
