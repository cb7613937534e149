package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/url"
	"path/filepath"
	"time"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/framework/controller"
	"github.com/meros-project/meros/internal/api/serviceapi"
	"github.com/meros-project/meros/internal/testutil/delayline"
	"github.com/meros-project/meros/master/client"
)

const distantRoundTrip = 30 * time.Millisecond

// applyDistant compares `meros apply` over a slow link with the least time that its requests would
// take in turn: two round trips for a new job, and three for a new object.
func (b *commandBench) applyDistant() error {
	node, stop, err := b.serveKind()
	if err != nil {
		return err
	}
	defer stop()

	for _, sort := range []struct {
		name, flag, address, path, format string
		trips                             int
	}{
		{"jobs", "chronos", b.chronos, "", idleJob, 2},
		{"objects", "controller", node, "/service/note", `{"kind": "note", "name": "other-%d", "spec": "text"}`, 3},
	} {
		link, err := slowLinkTo(b.ctx, sort.address)
		if err != nil {
			return err
		}
		defer link.Close()
		if _, err := b.writeDefinitions(b.size, sort.format); err != nil {
			return err
		}

		began := time.Now()
		script := fmt.Sprintf("meros apply --%s http://%s%s all.json >out; grep -c created out", sort.flag, link.Addr(), sort.path)
		if err := b.printing(script, b.size)(); err != nil {
			return err
		}
		took, inTurn := time.Since(began), time.Duration(b.size*sort.trips)*distantRoundTrip
		b.report.set(sort.name+"_s", took.Seconds())
		b.report.set(sort.name+"_vs_in_turn", float64(took)/float64(inTurn))
	}
	return nil
}

// serveKind runs the controller of the kind "note", whose objects have no tasks.
func (b *commandBench) serveKind() (address string, stop func(), err error) {
	notes, errKind := controller.New(controller.Kind[string, string]{Name: "note",
		Reconcile: func(*controller.Object[string, string], *controller.Pass) error { return nil }}, controller.Config{})
	node, errNode := meros.New(meros.Config{Dir: filepath.Join(b.dir, "controller"), NoMaster: true, NoSlave: true, Masters: []string{b.node.address}})
	master, errMaster := client.New(client.Config{Masters: []string{b.node.address}})
	if err := errors.Join(errKind, errNode, errMaster); err != nil {
		return "", nil, err
	}
	defer master.Close()
	if err := node.Register("note", notes.Serve); err != nil {
		return "", nil, err
	}

	ctx, cancel := context.WithCancel(b.ctx)
	ended := make(chan error, 1)
	go func() { ended <- node.Run(ctx) }()
	stop = func() { cancel(); <-ended }
	errAwait := b.await("meros get note")
	found, errFind := serviceapi.LookUp(ctx, master, "note")
	at, errURL := url.Parse(found.URL)
	if err := errors.Join(errAwait, errFind, errURL); err != nil {
		stop()
		return "", nil, err
	}
	return at.Host, stop, nil
}

// slowLinkTo relays the connections of a new listener to address, with distantRoundTrip added.
func slowLinkTo(ctx context.Context, address string) (net.Listener, error) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	line := delayline.NewStream(delayline.Link{Delay: distantRoundTrip / 2})
	relay := func(near net.Conn) {
		defer near.Close()
		far, err := line.Dial(ctx, func() (net.Conn, error) { return net.Dial("tcp", address) })
		if err != nil {
			return // the command reports it
		}
		go func() {
			defer far.Close()
			_, _ = io.Copy(far, near)
		}()
		_, _ = io.Copy(near, far)
	}
	go func() {
		for near, err := ln.Accept(); err == nil; near, err = ln.Accept() {
			go relay(near)
		}
	}()
	return ln, nil
}
