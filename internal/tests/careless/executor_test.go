//go:build integration

package careless

import (
	"context"
	"net"
	"path/filepath"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/executor"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/proto/transport"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/offer"
)

type carelessExecutor struct{ h *host }

func (x carelessExecutor) Launch(_ context.Context, s *executor.Session, t offer.Task) error {
	h := x.h
	h.watch(s)
	h.onReentry(func() { _ = s.Update(offer.Status{TaskID: "a", State: offer.Running}) })
	assert.Equal(h, small(), t.Resources, "the tasks of one message must not share memory")

	h.call(s.Update, offer.Status{TaskID: t.ID, State: offer.Running, Data: payload(), Labels: labels()})
	h.call(s.Message, payload())
	h.call(s.Slave)
	h.call(s.Framework)
	h.call(s.Info)
	s.After(0, func(context.Context, *executor.Session) error { return h.done("executor.Session.After") })
	return h.done("executor.Executor.Launch", t)
}

func (x carelessExecutor) LaunchGroup(_ context.Context, _ *executor.Session, tasks []offer.Task) error {
	return x.h.done("executor.GroupLauncher.LaunchGroup", tasks)
}

func (x carelessExecutor) Kill(context.Context, *executor.Session, offer.TaskID, offer.KillPolicy) error {
	return x.h.done("executor.Executor.Kill")
}

func (x carelessExecutor) Message(_ context.Context, _ *executor.Session, data []byte) error {
	return x.h.done("executor.Messenger.Message", data)
}

func (x carelessExecutor) Shutdown(context.Context, *executor.Session) error {
	return x.h.done("executor.Shutdowner.Shutdown")
}

// The slave of this story acknowledges nothing, so the session keeps its updates.
func playExecutor(h *host) {
	cfg := executor.Config{Socket: filepath.Join(testenv.WorkDir(h), "s"), Token: "token", Framework: "f", Executor: "x", ShutdownGrace: 1}
	ln, err := net.Listen("unix", cfg.Socket)
	require.NoError(h, err)
	mux := transport.NewMux(ln, transport.MuxConfig{})
	executors := mux.Listener(transport.Node)
	h.run(mux.Run)
	h.run(func(ctx context.Context) error { return executor.Run(ctx, cfg, carelessExecutor{h}) })

	accepted, err := executors.Accept()
	require.NoError(h, err)
	conn := transport.NewConn(accepted, transport.ConnConfig{})
	defer conn.Close()
	send := func(m message.Message) { _ = conn.Send(message.Envelope{Message: m}) }

	send(&message.ExecutorSubscribed{Slave: offer.Slave{Resources: small()}, Framework: offer.Framework{Labels: labels()}, Executor: offer.Executor{Data: payload()}})
	send(&message.ExecutorLaunch{Tasks: []offer.Task{newTask("a"), newTask("b")}})
	send(&message.ExecutorLaunch{Tasks: []offer.Task{newTask("c")}, Group: true})
	send(&message.ExecutorKill{Task: "a"})
	send(&message.ExecutorMessage{Data: payload()})
	h.await("executor.Session.After")
	send(&message.ExecutorStop{})
	h.await("executor.Shutdowner.Shutdown")
}
