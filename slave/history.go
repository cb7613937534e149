package slave

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/meros-project/meros/internal/base/retry"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/core/slavecore"
	"github.com/meros-project/meros/internal/proto/transport"
	"github.com/meros-project/meros/internal/storage/history"
	"github.com/meros-project/meros/offer"
)

const (
	// historySyncEvery bounds the records that a power cut loses. All records of that time share
	// one sync.
	historySyncEvery = time.Second
	// maxHistoryQueries is how many queries of the leader may wait.
	maxHistoryQueries = 512
)

// taskHistory is the slave's record of its ended tasks.
type taskHistory struct {
	store   *history.Store
	queries chan historyQuery
}

// A historyQuery is a query with the connection and the envelope to answer it in.
type historyQuery struct {
	conn     *transport.Conn
	envelope message.Envelope
}

func (s *Slave) openHistory() (err error) {
	s.history.queries = make(chan historyQuery, maxHistoryQueries)
	limits := history.Limits{Count: s.cfg.MaxSandboxes, Age: s.cfg.SandboxAge}
	if s.history.store, err = history.Open(s.workDir.History(), limits, s.cfg.Logger); err != nil {
		return fmt.Errorf("slave: history of ended tasks: %w", err)
	}
	return nil
}

func (s *Slave) closeHistory() {
	if err := s.history.store.Close(); err != nil {
		s.cfg.Logger.Warn("failed to write the history of ended tasks", "err", err)
	}
}

// flushHistory runs before each write of the journal. An end that is journaled is then recorded too,
// even if the slave is killed. A failure does not hold up tasks; maintainHistory reports it.
func (s *Slave) flushHistory() { _ = s.history.store.Flush() }

// maintainHistory syncs and expires records until ctx ends.
func (s *Slave) maintainHistory(ctx context.Context) {
	var failures transport.Complaint
	for retry.Sleep(ctx, historySyncEvery); ctx.Err() == nil; retry.Sleep(ctx, historySyncEvery) {
		asOf := s.running.cutoff(s.cfg.SandboxAge).Add(s.cfg.SandboxAge) // earlier than now after an absence
		if err := errors.Join(s.history.store.Expire(asOf), s.history.store.Sync()); err != nil {
			failures.Failed(s.cfg.Logger, "failed to write the history of ended tasks; will retry", err.Error())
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

// recordEnd runs on the loop's goroutine, and does no I/O.
func (s *Slave) recordEnd(e *slavecore.Ended) {
	r, st := recordOf(&e.Run), e.Status
	r.State, r.Reason, r.Message, r.Exit = st.State, st.Reason, st.Message, st.Exit
	r.CPUTime, r.PeakMemory = e.Usage.CPUTime, e.Usage.PeakMemory
	r.PeakRSS = e.Usage.PeakRSS
	// The leader knows the task by the status's time. A custom executor may have put any time there.
	r.Ended = st.Time
	if r.Ended.After(e.At) || r.Ended.Before(r.Started) {
		r.Ended = e.At
	}
	s.history.store.Add(&r, e.OwnSandbox)
}

// queueHistoryQuery runs on the goroutine that reads from the master, and does not wait.
func (s *Slave) queueHistoryQuery(conn *transport.Conn, env message.Envelope, m *message.HistoryQuery) {
	select {
	case s.history.queries <- historyQuery{conn, env}:
	default:
		env.Message = &message.HistoryAnswer{Seq: m.Seq, Error: "is busy with other queries"}
		_ = conn.Send(env) // the reader handles a closed connection
	}
}

// answerHistoryQueries answers one query at a time until ctx ends, so that they take one core at
// most.
func (s *Slave) answerHistoryQueries(ctx context.Context) {
	live := func(framework offer.FrameworkID, id offer.TaskID) *history.Record {
		run, _ := askCore(ctx, s, func(c *slavecore.Core) *slavecore.Run { return c.Live(framework, id) })
		if run == nil {
			return nil
		}
		return new(recordOf(run))
	}
	for {
		select {
		case <-ctx.Done():
			return
		case q := <-s.history.queries:
			q.envelope.Message = s.history.store.Answer(ctx, s.ID(), q.envelope.Message.(*message.HistoryQuery), live, s.files.ReadOutputPart)
			_ = q.conn.Send(q.envelope) // the reader handles a closed connection
		}
	}
}
