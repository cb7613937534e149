package main

import (
	"context"
	"net"
	"path/filepath"
	"strconv"
	"sync"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/offer/resource"
)

// A queueNode is a node with a durable launcher and its state in a directory.
type queueNode struct {
	node    *meros.Node
	jobs    *launcher.Launcher
	ctx     context.Context // ends if the node fails
	stop    func()
	address string
}

// startQueueNode listens on address, or on a free port if that is empty.
func startQueueNode(ctx context.Context, r *report, dir, address string, withSlave bool) (*queueNode, error) {
	if address == "" {
		ln, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			return nil, err
		}
		address = ln.Addr().String()
		_ = ln.Close() // it has only chosen the port
	}
	cfg := meros.Config{Dir: filepath.Join(dir, "node"), Listen: address, NoSlave: !withSlave, Logger: r.logger()}
	if withSlave {
		cfg.Slave.Resources, cfg.Slave.Leave = resource.Must("cpus:2;mem:2048"), true
	}
	node, err := meros.New(cfg)
	if err != nil {
		return nil, err
	}
	jobs, err := launcher.New(launcher.Config{Store: store.InCluster()})
	if err != nil {
		return nil, err
	}
	if err := node.Register("bench", jobs.Serve); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancelCause(ctx)
	var running sync.WaitGroup
	running.Go(func() { cancel(node.Run(ctx)) })
	return &queueNode{node: node, jobs: jobs, address: address, ctx: ctx, stop: func() {
		cancel(nil)
		running.Wait()
	}}, nil
}

func backlogID(i int) string { return "call-" + strconv.Itoa(i) }
