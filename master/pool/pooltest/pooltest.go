// Package pooltest checks that a pool.Provider keeps the contract on which a pool's accounting rests.
package pooltest

import (
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/meros-project/meros/master/pool"
)

// listDelay is how long a listing may lag.
const listDelay = 5 * time.Minute

// TestProvider makes and deletes three machines like the request, whose Key it replaces. Their slaves
// need not register. Open returns a new provider for the same machines, as the next leader has.
func TestProvider(t *testing.T, open func() pool.Provider, request pool.Request) {
	t.Helper()
	if err := check(t.Context(), open, request, listDelay); err != nil {
		t.Fatal(err)
	}
}

func check(ctx context.Context, open func() pool.Provider, r pool.Request, patience time.Duration) (err error) {
	first, next := open(), open()
	base := "t" + strings.ToLower(rand.Text()[:12])
	a, b, c := r, r, r
	a.Key, b.Key, c.Key = base+"-1", base+"-10", base+"-2" // one key begins with another
	defer func() {
		for _, r := range []pool.Request{a, b, c} {
			if failed := next.Delete(context.WithoutCancel(ctx), r.Scope, pool.Machine{Key: r.Key}); err == nil && failed != nil {
				err = fmt.Errorf("the call Delete of %s, which is deleted: %w", r.Key, failed)
			}
		}
	}()
	// expect waits until the test's running machines are exactly these.
	expect := func(after string, scope pool.Scope, want ...pool.Machine) error {
		for deadline := time.Now().Add(patience); ; time.Sleep(100 * time.Millisecond) {
			got, err := next.List(ctx, scope)
			got = slices.DeleteFunc(got, func(m pool.Machine) bool { return m.Ended || !strings.HasPrefix(m.Key, base) })
			slices.SortFunc(got, func(a, b pool.Machine) int { return strings.Compare(a.Key, b.Key) })
			if err == nil && slices.EqualFunc(got, want, func(a, b pool.Machine) bool { return a.Key == b.Key && a.ID == b.ID }) {
				return nil
			}
			if time.Now().After(deadline) || ctx.Err() != nil {
				return fmt.Errorf("the call List of %s/%s after %s: got %v and the error %v, want %v", scope.Cluster, scope.Pool, after, got, err, want)
			}
		}
	}
	var made []pool.Machine
	for _, r := range []pool.Request{a, b, c} {
		// The call of a deposed leader may overlap with its successor's, and either may fail.
		var both sync.WaitGroup
		both.Go(func() { _, _ = first.Create(ctx, r) })
		both.Go(func() { _, _ = next.Create(ctx, r) })
		both.Wait()
		m, err := first.Create(ctx, r)
		if err != nil || m.Key != r.Key || m.ID == "" || m.Ended {
			return fmt.Errorf("the call Create of %s: got %+v and the error %v, want a running machine with that key and an ID", r.Key, m, err)
		}
		if again, err := next.Create(ctx, r); err != nil || again.ID != m.ID {
			return fmt.Errorf("the call Create of %s again: got %+v and the error %v, want the ID %s", r.Key, again, err, m.ID)
		}
		made = append(made, m)
	}
	otherPool, otherCluster := r.Scope, r.Scope
	otherPool.Pool, otherCluster.Cluster = r.Pool+"x", r.Cluster+"x"
	remove := func(scope pool.Scope, m pool.Machine) func() error {
		return func() error {
			if err := next.Delete(ctx, scope, m); err != nil {
				return fmt.Errorf("the call Delete of %+v in %s/%s: %w", m, scope.Cluster, scope.Pool, err)
			}
			return nil
		}
	}
	for _, step := range []func() error{
		func() error { return expect("Create", r.Scope, made...) },
		func() error { return expect("Create in another pool", otherPool) },
		func() error { return expect("Create in another cluster", otherCluster) },
		remove(r.Scope, pool.Machine{Key: base + "-never"}),
		remove(otherCluster, pool.Machine{Key: c.Key}),
		remove(r.Scope, pool.Machine{Key: a.Key}),
		func() error { return expect("Delete by key, and in another cluster", r.Scope, made[1:]...) },
		remove(r.Scope, made[1]), remove(r.Scope, made[1]), remove(r.Scope, made[2]),
		func() error { return expect("Delete", r.Scope) },
	} {
		if err := step(); err != nil {
			return err
		}
	}
	return nil
}
