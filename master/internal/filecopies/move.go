package filecopies

import (
	"bufio"
	"context"
	"fmt"
	"time"

	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/internal/storage/copyfile"
)

// receiptsEvery is how often a leader with copies looks for receipts in the shared store.
const receiptsEvery = 10 * time.Second

func (s *Store) followMove(ctx context.Context) {
	_ = s.finishMove(ctx, false) // the file server reports the error if jobs have to wait

	// Jobs must wait, not fail, if a master loses its setting for the shared store.
	table := s.k.env.Items()
	if isWhole(table) && Count(table) == 0 && recordOf(table).Store() == s.k.env.Shared.String() {
		_ = s.change(setState(wholeKey, ""))
	}
}

// finishMove deletes the items of the copies that meros files move has taken to the shared store, so
// that all masters remove them. It fails if the move has left some out, unless they are given up.
func (s *Store) finishMove(ctx context.Context, giveUp bool) error {
	table := s.k.env.Items()
	if Count(table) == 0 {
		return nil
	}
	receipts, moved, err := s.readReceipts(ctx)
	if err != nil || len(receipts) == 0 {
		return err
	}

	// The items do not count the files that a conversion has not reached.
	if !giveUp {
		holder, err := s.k.findPlainFiles(ctx, isWhole(table))
		if err != nil {
			return err
		}
		if holder != "" {
			return fmt.Errorf("some files are only on master %s; run meros files move FROM TO there, or give them up with meros files resume", holder)
		}
	}

	changes := []registry.ItemChange{setState(wholeKey, "")} // so that a master without the setting lets jobs wait
	for c := range named(s.k.env.Items()) {
		if moved[c.Name] || isArchived(c.Key) || giveUp {
			changes = append(changes, registry.ItemChange{Kind: copyKind, Key: c.Key, Version: registry.AnyVersion})
		}
	}
	if len(changes) > 1 {
		if err := s.change(changes...); err != nil {
			return err
		}
	}
	if left := Count(s.k.env.Items()); left > 0 {
		return fmt.Errorf("%d files have not been moved there; run meros files move FROM TO again, on another master if it has no effect, "+
			"or give them up with meros files resume", left)
	}

	for _, key := range receipts {
		_ = s.k.env.Shared.Delete(ctx, key) // one that stays does no harm
	}
	return nil
}

// readReceipts returns the keys of the receipts, and the names in them.
func (s *Store) readReceipts(ctx context.Context) (keys []string, moved map[string]bool, err error) {
	shared := s.k.env.Shared
	err = shared.List(ctx, s.k.cluster()+"/"+copyfile.ReceiptDir+"/", func(key string, _ int64) { keys = append(keys, key) })
	if err != nil {
		return nil, nil, err
	}

	moved = map[string]bool{}
	for _, key := range keys {
		content, err := shared.Get(ctx, key, 0)
		if err != nil {
			return nil, nil, err
		}
		lines := bufio.NewScanner(content)
		for lines.Scan() {
			moved[lines.Text()] = true
		}
		_ = content.Close()
		if err := lines.Err(); err != nil {
			return nil, nil, fmt.Errorf("read %s: %w", key, err)
		}
	}
	return keys, moved, nil
}
