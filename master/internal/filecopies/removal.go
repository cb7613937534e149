package filecopies

import (
	"context"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/internal/api/fileserver"
	"github.com/meros-project/meros/internal/base/retry"
	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/offer"
)

// removalPatience lets the latest uploads reach the slower masters before a removal is refused.
const removalPatience = 3 * time.Second

// inventory returns the names of this master's intact copies.
func (k *Keeper) inventory() (names []string, err error) {
	if err := k.load(); err != nil {
		return nil, err
	}
	k.rescan()
	for _, c := range k.intactCopies(math.MaxInt) {
		names = append(names, c.Name)
	}
	return names, nil
}

// inventoryOf is nil for a master that does not answer.
func (s *Store) inventoryOf(ctx context.Context, m election.Member) map[string]bool {
	var names []string
	var err error
	switch {
	case s.k.isSelf(m):
		names, err = s.k.inventory()
	case m.Unresponsive:
		return nil
	default:
		err = s.k.ask(ctx, m.Address, inventoryRoute, &names)
	}
	if err != nil {
		return nil
	}

	set := make(map[string]bool, len(names))
	for _, name := range names {
		set[name] = true
	}
	return set
}

// GuardRemoval calls remove, unless the master with that ID answers, and has a file that would be
// left on less than a majority of the voters.
func (s *Store) GuardRemoval(ctx context.Context, id string, remove func() error) error {
	members, err := s.k.members(ctx)
	i := slices.IndexFunc(members, func(m election.Member) bool { return m.ID == id })
	if err != nil || i < 0 || len(members) == 1 { // the elector says what is wrong
		return remove()
	}
	if s.holdsPlainFiles(ctx, members[i]) {
		return refuseRemoval(members[i], "has files that have not been copied to the other masters yet")
	}

	// The first check, which may be long, holds up no upload.
	checked := s.k.env.Items()
	answers, err := s.checkRemoval(ctx, members[i], checked)
	if err != nil {
		return err
	}
	return s.membership.whileClosed(ctx, func() error {
		if now := s.k.env.Items(); answers && now != checked {
			if _, err := s.checkRemoval(ctx, members[i], now); err != nil {
				return err
			}
		}
		return remove()
	})
}

func refuseRemoval(leaving election.Member, why string) error {
	return offer.Refuse(offer.ReasonConditionFailed, fmt.Sprintf("master %s %s; meros status says what the others lack, and why; "+
		"keep this master running, and repeat this when they have all", leaving.Address, why))
}

func (s *Store) holdsPlainFiles(ctx context.Context, m election.Member) bool {
	table := s.k.env.Items()
	if !wasOpened(table) || m.Unresponsive {
		return false
	}
	if shared := s.k.env.Shared; shared != nil {
		if recordOf(table).Store() == shared.String() { // the cluster has gone on without them
			return false
		}
		leaving, _ := s.k.statusOf(ctx, m)
		return leaving.Plain
	}
	list, _ := s.listUnconvertedOf(ctx, s.k.holderOf(m))
	return slices.ContainsFunc(list, func(f plainFile) bool { return fileserver.IsObject(f.Key) })
}

// checkRemoval reports whether a master may still answer, and refuses if it endangers a table's copies.
func (s *Store) checkRemoval(ctx context.Context, leaving election.Member, table *registry.Items) (answers bool, err error) {
	for began := time.Now(); Count(table) > 0; {
		inventory := s.inventoryOf(ctx, leaving)
		if inventory == nil {
			return false, ctx.Err()
		}
		endangered, err := s.countEndangered(ctx, leaving, inventory, table)
		if err != nil || endangered == 0 {
			return true, err
		}
		if time.Since(began) >= removalPatience || !retry.Sleep(ctx, removalPatience/6) {
			return true, refuseRemoval(leaving, fmt.Sprintf("has %d files that would be left on less than a majority of the masters", endangered))
		}
	}
	return true, nil
}

func (s *Store) countEndangered(ctx context.Context, leaving election.Member, inventory map[string]bool, table *registry.Items) (endangered int, err error) {
	members, err := s.k.members(ctx)
	var staying []map[string]bool
	for _, m := range members {
		if m.Voter && m.ID != leaving.ID {
			staying = append(staying, s.inventoryOf(ctx, m))
		}
	}
	if len(staying) == 0 { // the elector refuses that
		return 0, err
	}

	for c := range named(table) {
		holders := 0
		for _, other := range staying {
			if other[c.Name] {
				holders++
			}
		}
		if inventory[c.Name] && holders <= len(staying)/2 {
			endangered++
		}
	}
	return endangered, nil
}
