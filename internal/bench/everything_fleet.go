package main

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"slices"
	"time"

	"github.com/meros-project/meros/internal/testutil/harness"
	"github.com/meros-project/meros/internal/testutil/proc"
)

// A fleetState is the sum of the shards' reports.
type fleetState struct {
	slaves              []slaveState
	handshakes          map[string]int64 // by master
	lastHandshake       time.Time
	messages, endpoints int64
}

// dials returns how many connections the slaves have made to all masters.
func (f fleetState) dials() (sum int64) {
	for _, count := range f.handshakes {
		sum += count
	}
	return sum
}

// slavesCPU returns the processor time that the light slaves have used.
func (w *everything) slavesCPU() (sum time.Duration, err error) {
	for _, shard := range w.shards {
		cpu, err := processCPU(shard.Pid())
		if err != nil {
			return 0, err
		}
		sum += cpu
	}
	return sum, nil
}

func (w *everything) fleet() fleetState {
	w.mu.Lock()
	defer w.mu.Unlock()
	f := w.reported
	f.slaves = slices.Clone(f.slaves)
	f.handshakes = maps.Clone(f.handshakes)
	return f
}

func (w *everything) readShard(reports *json.Decoder) error {
	for {
		var r shardReport
		if err := reports.Decode(&r); err != nil {
			return err
		}

		w.mu.Lock()
		for n, s := range r.Slaves {
			w.reported.slaves[n] = s
		}
		for address, count := range r.Handshakes {
			if count > 0 {
				w.reported.handshakes[address] += count
				w.reported.lastHandshake = time.Now()
			}
		}
		w.reported.messages += r.Messages
		w.reported.endpoints += r.Endpoints
		w.mu.Unlock()
	}
}

// startSlaves returns when all slaves have registered and stopped dialling. It measures what they cost
// a follower, before the frameworks fill its stores.
func (w *everything) startSlaves(ctx context.Context) error {
	follower := (w.masters.last.child + 1) % len(w.masters.procs)
	before, err := w.masters.liveMemory(ctx, follower)
	if err != nil {
		return err
	}

	w.reported = fleetState{slaves: make([]slaveState, w.slaves), handshakes: map[string]int64{}}
	for first := 0; first < w.slaves; first += shardSize {
		cmd := proc.Self(shardVariable, shardSpec{First: first, Count: min(shardSize, w.slaves-first), PrivateApps: w.privateApps(),
			OpenApps: w.openApps(), Masters: w.masters.addresses(), Certificates: w.dir, Verbose: w.report.verbose})
		cmd.Stderr = os.Stderr
		shard, err := harness.StartPiped(harness.Local, cmd, "")
		if err != nil {
			return err
		}
		context.AfterFunc(ctx, func() { _ = shard.Close() })
		w.shards = append(w.shards, shard)
		w.keep("a shard of slaves", func() error { return w.readShard(json.NewDecoder(shard)) })
	}

	err = w.await(ctx, func() string {
		f := w.fleet()
		if n := slices.IndexFunc(f.slaves, func(s slaveState) bool { return s.ID == "" }); n >= 0 {
			return fmt.Sprintf("slave %d has not registered", n)
		}
		if time.Since(f.lastHandshake) < 3*time.Second {
			return "slaves still dial"
		}
		return ""
	})
	if err != nil {
		return err
	}
	after, err := w.masters.liveMemory(ctx, follower)
	w.followerBytes = after - before
	return err
}
