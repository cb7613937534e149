// Package taskhistory records the slave's ended tasks, expires those records, and answers the leader's
// queries about them and their output.
package taskhistory

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/meros-project/meros/internal/base/retry"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/core/slavecore"
	"github.com/meros-project/meros/internal/proto/transport"
	"github.com/meros-project/meros/internal/storage/history"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/slave/internal/sandboxfiles"
)

const (
	// historySyncEvery bounds the records that a power cut loses. All records of that time share
	// one sync.
	historySyncEvery = time.Second
	// maxHistoryQueries is how many queries of the leader may wait.
	maxHistoryQueries = 512
	// maxRoleRecords is how many records Roles reads.
	maxRoleRecords = 100
)

// Env is what a History needs from the slave.
type Env struct {
	Dir     string
	Limits  history.Limits
	Log     *slog.Logger
	Files   *sandboxfiles.Reader
	SlaveID func() offer.SlaveID
	// Cutoff returns the date before which a record has reached an age, in the slave's running time.
	Cutoff func(age time.Duration) time.Time
	// Live returns a task that has not ended, or nil.
	Live func(context.Context, offer.FrameworkID, offer.TaskID) *slavecore.Run
}

// A History is the slave's record of its ended tasks.
type History struct {
	env     Env
	store   *history.Store
	queries chan historyQuery
}

// A historyQuery is a query with the connection and the envelope to answer it in.
type historyQuery struct {
	conn     *transport.Conn
	envelope message.Envelope
}

// Open reads or creates the records in env.Dir.
func Open(env Env) (*History, error) {
	store, err := history.Open(env.Dir, env.Limits, env.Log)
	if err != nil {
		return nil, fmt.Errorf("slave: history of ended tasks: %w", err)
	}
	return &History{env: env, store: store, queries: make(chan historyQuery, maxHistoryQueries)}, nil
}

// Close writes the last records.
func (h *History) Close() {
	if err := h.store.Close(); err != nil {
		h.env.Log.Warn("failed to write the history of ended tasks", "err", err)
	}
}

// Flush runs before each write of the journal. An end that is journaled is then recorded too,
// even if the slave is killed. A failure does not hold up tasks; Maintain reports it.
func (h *History) Flush() { _ = h.store.Flush() }

// Maintain syncs and expires records until ctx ends.
func (h *History) Maintain(ctx context.Context) {
	var failures transport.Complaint
	for retry.Sleep(ctx, historySyncEvery); ctx.Err() == nil; retry.Sleep(ctx, historySyncEvery) {
		asOf := h.env.Cutoff(h.env.Limits.Age).Add(h.env.Limits.Age) // earlier than now after an absence
		if err := errors.Join(h.store.Expire(asOf), h.store.Sync()); err != nil {
			failures.Failed(h.env.Log, "failed to write the history of ended tasks; will retry", err.Error())
		} else {
			failures.Over()
		}
	}
}

func recordOf(run *slavecore.Run) history.Record {
	t, f := run.Task, run.Framework
	return history.Record{Key: history.Key{Slave: run.Slave, Framework: f.ID, ID: t.ID}, State: run.State, Name: t.Name, Role: run.Role,
		FrameworkName: f.Name, Owner: f.Principal, Started: run.Accepted, Executor: run.Executor, Command: history.CommandLine(t.Command),
		Function: t.Function, Resources: history.Amounts(t.Resources), Labels: t.Labels}
}

// RecordEnd runs on the loop's goroutine, and does no I/O.
func (h *History) RecordEnd(e *slavecore.Ended) {
	r, st := recordOf(&e.Run), e.Status
	r.State, r.Reason, r.Message, r.Exit = st.State, st.Reason, st.Message, st.Exit
	r.CPUTime, r.PeakMemory = e.Usage.CPUTime, e.Usage.PeakMemory
	r.PeakRSS = e.Usage.PeakRSS
	// The leader knows the task by the status's time. A custom executor may have put any time there.
	r.Ended = st.Time
	if r.Ended.After(e.At) || r.Ended.Before(r.Started) {
		r.Ended = e.At
	}
	h.store.Add(&r, e.OwnSandbox)
}

// Roles returns the roles in which a task has ended here. Without a task, they are those of the
// framework's newest records.
func (h *History) Roles(ctx context.Context, framework offer.FrameworkID, task offer.TaskID) []string {
	return h.store.Roles(ctx, &history.Query{Framework: framework, ID: task, Limit: maxRoleRecords})
}

// QueueQuery runs on the goroutine that reads from the master, and does not wait.
func (h *History) QueueQuery(conn *transport.Conn, env message.Envelope, m *message.HistoryQuery) {
	select {
	case h.queries <- historyQuery{conn, env}:
	default:
		env.Message = &message.HistoryAnswer{Seq: m.Seq, Error: "is busy with other queries"}
		_ = conn.Send(env) // the reader handles a closed connection
	}
}

// AnswerQueries answers one query at a time until ctx ends, so that they take one core at
// most.
func (h *History) AnswerQueries(ctx context.Context) {
	live := func(framework offer.FrameworkID, id offer.TaskID) *history.Record {
		run := h.env.Live(ctx, framework, id)
		if run == nil {
			return nil
		}
		return new(recordOf(run))
	}
	for {
		select {
		case <-ctx.Done():
			return
		case q := <-h.queries:
			q.envelope.Message = h.store.Answer(ctx, h.env.SlaveID(), q.envelope.Message.(*message.HistoryQuery), live, h.env.Files.ReadOutputPart)
			_ = q.conn.Send(q.envelope) // the reader handles a closed connection
		}
	}
}
