package main

import (
	"context"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"net"
	"sync"
	"time"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/internal/api/review"
	"github.com/meros-project/meros/internal/base/retry"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/proto/transport"
	"github.com/meros-project/meros/internal/proto/transport/uplink"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// registerAttempts is the default of slavecore.Config.RegisterAttempts.
const registerAttempts = 5

// run finds and follows the leader with the code of a real slave, until ctx ends.
func (s *servingSlave) run(ctx context.Context, link *uplink.Link) {
	defer link.Close()
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() { link.WatchMasters(ctx, func() offer.SlaveID { return s.state().ID }) })
	_ = link.Run(ctx, func(ctx context.Context, leader election.Peer, _ int) (bool, error) { // there is no other cluster
		return s.follow(ctx, link, leader)
	})
}

func (s *servingSlave) follow(ctx context.Context, link *uplink.Link, leader election.Peer) (answered bool, err error) {
	session, err := link.Connect(ctx, leader)
	if err != nil {
		return false, err
	}
	defer session.Close()
	var wg sync.WaitGroup
	defer wg.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	context.AfterFunc(ctx, func() { _ = session.Conn.Close() })
	registering, stopRegistering := context.WithCancel(ctx)
	defer stopRegistering()
	wg.Go(func() { s.keepRegistering(registering, session, link.Spread()) })

	for {
		envs, err := session.Receive(nil)
		if err != nil {
			return answered, err
		}
		if _, known := uplink.PolicyIn(envs); !answered && !known {
			wg.Go(func() { askForPolicy(ctx, link.Dialer, leader.Address) })
		}
		answered = true
		for i := range envs {
			switch m := envs[i].Message.(type) {
			case *message.SlaveRegistered:
				stopRegistering()
			case *message.SlaveRefused:
				return false, offer.Refuse(m.Reason, m.Message)
			case *message.Ping:
				if !m.Connected {
					return true, nil
				}
				_ = session.Conn.Send(message.Envelope{Message: &message.Pong{}}) // or Receive fails too
			}
			s.take(&envs[i])
		}
	}
}

func askForPolicy(ctx context.Context, dialer transport.Dialer, leader string) {
	review.New(review.Config{
		Certificates: true,
		Masters:      func(context.Context) []string { return []string{leader} },
		Dial: func(ctx context.Context, address string) (net.Conn, error) {
			return dialer.Dial(ctx, address, transport.HTTP)
		},
	}).Refresh(ctx)
}

// keepRegistering repeats an unanswered registration at the times at which slavecore does.
func (s *servingSlave) keepRegistering(ctx context.Context, session *uplink.Session, grace time.Duration) {
	var nonce offer.UUID
	binary.BigEndian.PutUint64(nonce[:], uint64(s.n)+1)
	info := offer.Slave{ID: s.state().ID, Hostname: fmt.Sprintf("node-%05d", s.n), Version: "bench",
		Resources: resource.Must("cpus:32;mem:65536;disk:65536;ports:[31000-32000]")}

	for attempt := range registerAttempts {
		s.register(session.Conn, nonce, info)
		if wait := time.Second << attempt; !retry.Sleep(ctx, grace+wait+rand.N(wait)) {
			return
		}
	}
	_ = session.Conn.Close()
}
