package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/meros-project/meros/internal/storage/history"
	"github.com/meros-project/meros/master/client"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// findEndedTask returns the median time in which a new client finds one of so many ended tasks by
// its ID, through a leader that has never heard of it. The slaves are light ones, but each has a
// real store on disk and answers over its own connection.
func findEndedTask(ctx context.Context, r *report, slaves, tasks int) (median time.Duration, err error) {
	const lookups = 9
	dir, err := os.MkdirTemp("", "meros-bench-history")
	if err != nil {
		return 0, err
	}
	defer os.RemoveAll(dir)
	m, err := startMasters(ctx, dir, 1, r.logger(), func(ln net.Listener) net.Listener { return ln })
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, m.stop()) }()
	reign, err := m.awaitLeader(ctx)
	if err != nil {
		return 0, err
	}
	stores := make([]*history.Store, slaves)
	for i := range stores {
		limits := history.Limits{Count: max(100_000, tasks), Age: 7 * 24 * time.Hour}
		if stores[i], err = history.Open(filepath.Join(dir, fmt.Sprint("slave-", i)), limits, r.logger()); err != nil {
			return 0, err
		}
	}
	f := newFleet(fleetConfig{masters: m.addresses, slaves: slaves, resources: resource.Must("cpus:8;mem:8192"), seed: 1, histories: stores})
	f.start(ctx)
	defer f.stop()
	if err := f.awaitRegistered(ctx, reign); err != nil {
		return 0, err
	}
	r.say("recording %d ended tasks on %d slaves", tasks, slaves)
	defer func() {
		_ = os.RemoveAll(dir) // first, so that the stores have nothing to sync
		for _, store := range stores {
			err = errors.Join(err, store.Close())
		}
	}()
	for i, store := range stores {
		f.mu.Lock()
		id := f.members[i].id
		f.mu.Unlock()
		for n := i; n < tasks; n += slaves {
			store.Add(endedTask(id, n, tasks), true)
		}
		if err := store.Flush(); err != nil {
			return 0, err
		}
	}
	if err := awaitListed(ctx, m.addresses, slaves); err != nil {
		return 0, err
	}
	var took []time.Duration
	for i := range lookups {
		want := endedTask("", i*(tasks-1)/(lookups-1), tasks)
		began := time.Now()
		c, err := client.New(client.Config{Masters: m.addresses})
		if err != nil {
			return 0, err
		}
		found, err := c.FindTask(ctx, "", string(want.ID))
		took = append(took, time.Since(began))
		c.Close()
		if err != nil {
			return 0, err
		}
		if found.ID != want.ID || found.Command != want.Command {
			return 0, fmt.Errorf("looked for task %s, and found %s with the command %q", want.ID, found.ID, found.Command)
		}
	}
	r.say("finding one took %v", took)
	slices.Sort(took)
	return took[lookups/2], nil
}

// awaitListed waits until the leader's view, which may be a moment old, has all slaves.
func awaitListed(ctx context.Context, masters []string, slaves int) error {
	c, err := client.New(client.Config{Masters: masters})
	if err != nil {
		return err
	}
	defer c.Close()
	for {
		if listed, err := c.Slaves(ctx); err != nil || len(listed) >= slaves {
			return err
		}
		time.Sleep(10 * time.Millisecond)
	}
}

// endedTask returns the nth of so many tasks that ended in the last day.
func endedTask(slave offer.SlaveID, n, tasks int) *history.Record {
	ended := time.Now().Add(-24 * time.Hour / time.Duration(tasks) * time.Duration(tasks-n))
	return &history.Record{Key: history.Key{Ended: ended, Slave: slave, Framework: "f-1", ID: offer.TaskID(fmt.Sprintf("render-%07d", n))},
		State: offer.Finished, Name: "render", Role: "batch", FrameworkName: "batch", Started: ended.Add(-time.Minute), Exit: &offer.Exit{},
		Command: fmt.Sprintf("render --scene /data/scenes/harbour.blend --frame %d", n), CPUTime: time.Minute, PeakMemory: 1 << 30,
		Resources: resource.Quantities{{Name: resource.CPUs, Amount: resource.Units(1)}, {Name: resource.Mem, Amount: resource.Units(2048)}}}
}
