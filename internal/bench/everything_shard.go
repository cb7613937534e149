package main

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"os"
	"sync/atomic"
	"time"

	"github.com/meros-project/meros/internal/base/retry"
	"github.com/meros-project/meros/internal/proto/transport"
	"github.com/meros-project/meros/internal/proto/transport/uplink"
	"github.com/meros-project/meros/offer"
)

const (
	// shardVariable, when set, makes this program a shard of light slaves: its value is a shardSpec.
	shardVariable = "MEROS_BENCH_SHARD"
	// shardSize keeps a process below 20,000 open files, also in a storm of connections.
	shardSize = 2500
	// maxBooting is how many slaves of a shard register for the first time at once. Nothing paces them
	// afterwards.
	maxBooting = 4
)

// A shardSpec says which slaves a process runs.
type shardSpec struct {
	First, Count          int
	PrivateApps, OpenApps int
	Masters               []string
	Certificates          string
	Verbose               bool
}

// A slaveState is what the benchmark sees of a light slave.
type slaveState struct {
	ID         offer.SlaveID
	Services   int    // endless tasks that run
	Admits     int    // slaves that have confirmed its guard; -1 without private tasks
	Compared   uint64 // the reign of its last summary
	Registered uint64 // the reign of its last registration
}

// A shardReport has what happened in a shard since its last report.
type shardReport struct {
	Slaves              map[int]slaveState
	Handshakes          map[string]int64 // that were begun, by master
	Messages, Endpoints int64
}

// A countingNetwork counts the connections to each master.
type countingNetwork struct {
	transport.Network
	opened map[string]*atomic.Int64
}

func (n countingNetwork) Dial(ctx context.Context, address string) (net.Conn, error) {
	nc, err := n.Network.Dial(ctx, address)
	if err == nil {
		n.opened[address].Add(1)
	}
	return nc, err
}

// runShard writes reports to standard output. It stops the slaves whose numbers come on standard
// input, and ends with that.
func runShard() error {
	var spec shardSpec
	if err := json.Unmarshal([]byte(os.Getenv(shardVariable)), &spec); err != nil {
		return err
	}
	secured, err := loadCertificate(spec.Certificates, "slave")
	if err != nil {
		return err
	}
	network := countingNetwork{transport.TCP(), map[string]*atomic.Int64{}}
	for _, address := range spec.Masters {
		network.opened[address] = new(atomic.Int64)
	}
	dialer := transport.Dialer{Network: network, TLS: secured, Domain: tlsDomain}

	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	var total traffic
	booting := make(chan struct{}, maxBooting)
	slaves := make([]*servingSlave, spec.Count)
	for i := range slaves {
		n := spec.First + i
		s := newServingSlave(n, []string{fmt.Sprint("db-", n%spec.PrivateApps), fmt.Sprint("web-", n%spec.OpenApps)}, &total)
		slaves[i] = s
		var own context.Context
		own, s.stop = context.WithCancel(ctx)
		link := uplink.New(nil, spec.Masters, dialer, newLogger(spec.Verbose).With("slave", n))
		s.admitted = func() { <-booting }
		go func() {
			booting <- struct{}{}
			s.run(own, link)
		}()
	}
	go func() {
		defer cancel()
		var n int
		for orders := json.NewDecoder(os.Stdin); orders.Decode(&n) == nil; {
			slaves[n-spec.First].stop()
		}
	}()

	reported := make([]slaveState, len(slaves))
	for err == nil && retry.Sleep(ctx, 50*time.Millisecond) {
		r := shardReport{Slaves: map[int]slaveState{}, Handshakes: map[string]int64{}, Messages: total.messages.Swap(0), Endpoints: total.endpoints.Swap(0)}
		for i, s := range slaves {
			if now := s.state(); now != reported[i] {
				r.Slaves[s.n] = now
				reported[i] = now
			}
		}
		for address, count := range network.opened {
			r.Handshakes[address] = count.Swap(0)
		}
		err = json.NewEncoder(os.Stdout).Encode(r)
	}
	return err
}
