package main

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/task"
)

// A row's ID is its call's. It is random, because a sequence repeats after a restore of the database.
const outboxSchema = `
CREATE TABLE IF NOT EXISTS outbox (
	id       text PRIMARY KEY,
	function text NOT NULL,
	input    json NOT NULL,
	due      timestamptz NOT NULL DEFAULT now(),
	error    text
);
CREATE INDEX IF NOT EXISTS outbox_due ON outbox (due)`

const (
	batchSize = 100
	pollEvery = 200 * time.Millisecond
	// submitTimeout bounds the time for which a batch's rows are locked while no launcher leads.
	submitTimeout = 30 * time.Second
	// retryAfter is how long a row that could not be submitted makes way for the others.
	retryAfter = 10 * time.Second
)

// Enqueue adds a call to a transaction, and returns the ID that it will have. The call runs if the
// transaction commits, and only then.
func Enqueue[In, Out any](ctx context.Context, tx pgx.Tx, f *task.Function[In, Out], in In) (string, error) {
	id := "outbox-" + rand.Text()
	if _, err := f.Task(id, in); err != nil { // so that a bad input fails here, and not in the relay
		return "", err
	}
	input, err := json.Marshal(&in)
	if err != nil {
		return "", err
	}
	// Without prepared statements, as behind PgBouncer, pgx would send a []byte as bytea.
	_, err = tx.Exec(ctx, `INSERT INTO outbox (id, function, input) VALUES ($1, $2, $3)`, id, f.Name(), string(input))
	return id, err
}

// A Relay submits the rows of the outbox, and deletes each once the launcher has stored its call. Any
// number of relays may run at once.
type Relay struct {
	DB   *pgxpool.Pool
	Jobs *launcher.Launcher

	functions map[string]submitFunc
}

type submitFunc func(ctx context.Context, id string, input []byte) error

// Handle has a relay submit the rows of a function, with the options that f has now.
func Handle[In, Out any](r *Relay, f *task.Function[In, Out]) {
	if r.functions == nil {
		r.functions = map[string]submitFunc{}
	}
	r.functions[f.Name()] = func(ctx context.Context, id string, input []byte) error {
		var in In
		if err := json.Unmarshal(input, &in); err != nil {
			return err
		}
		return f.Submit(ctx, r.Jobs, id, in)
	}
}

// Run relays rows until ctx ends.
func (r *Relay) Run(ctx context.Context) {
	for size := batchSize; ctx.Err() == nil; {
		began := time.Now()
		n, err := r.relayBatch(ctx, size)
		if err != nil && ctx.Err() == nil {
			slog.Warn("failed to relay the outbox; will retry", "err", err)
		}
		drained := n < size
		size = nextSize(size, time.Since(began))
		if drained || err != nil {
			select {
			case <-time.After(pollEvery):
			case <-ctx.Done():
			}
		}
	}
}

// nextSize follows the link. The rows of a batch share it, so on a slow one all of them could time out
// again and again.
func nextSize(size int, took time.Duration) int {
	switch {
	case took >= submitTimeout:
		return max(size/2, 1)
	case took < submitTimeout/4:
		return min(2*size, batchSize)
	}
	return size
}

type outboxRow struct {
	ID, Function string
	Input        []byte
}

// relayBatch keeps its rows locked, so other relays skip them. If this process dies, PostgreSQL frees
// them, and they are submitted again under the same IDs.
func (r *Relay) relayBatch(ctx context.Context, size int) (n int, err error) {
	err = pgx.BeginFunc(ctx, r.DB, func(tx pgx.Tx) error {
		found, _ := tx.Query(ctx, `SELECT id, function, input FROM outbox WHERE due <= now() ORDER BY due LIMIT $1 FOR UPDATE SKIP LOCKED`, size)
		rows, err := pgx.CollectRows(found, pgx.RowToStructByPos[outboxRow]) // which also returns the error of Query
		if n = len(rows); err != nil || n == 0 {
			return err
		}
		reached("claimed")
		failures := r.submitAll(ctx, rows)
		reached("submitted")
		var changes pgx.Batch
		for i, row := range rows {
			if failures[i] == nil {
				changes.Queue(`DELETE FROM outbox WHERE id = $1`, row.ID)
				continue
			}
			slog.Warn("failed to submit a row of the outbox; will retry", "id", row.ID, "err", failures[i])
			changes.Queue(`UPDATE outbox SET due = now() + $2::interval, error = $3 WHERE id = $1`, row.ID, retryAfter, failures[i].Error())
		}
		defer reached("deleted")
		return tx.SendBatch(ctx, &changes).Close()
	})
	if n > 0 && err == nil {
		reached("relayed")
	}
	return n, err
}

// submitAll submits the rows at once, so that they share the launcher's commits.
func (r *Relay) submitAll(ctx context.Context, rows []outboxRow) []error {
	ctx, cancel := context.WithTimeout(ctx, submitTimeout)
	defer cancel()
	failures := make([]error, len(rows))
	var wg sync.WaitGroup
	for i, row := range rows {
		wg.Go(func() { failures[i] = r.submit(ctx, row) })
	}
	wg.Wait()
	return failures
}

func (r *Relay) submit(ctx context.Context, row outboxRow) error {
	submit := r.functions[row.Function]
	if submit == nil { // a newer program may have written it
		return fmt.Errorf("this program does not relay the function %q", row.Function)
	}
	err := submit(ctx, row.ID, row.Input)
	if !errors.Is(err, launcher.ErrIDReused) {
		return err
	}
	// Only this row has the ID. So an earlier relay has submitted it and died, and a deploy has changed
	// the function's options or its input's type since. The first submission stands.
	return nil
}

// reached marks the steps after which the test kills the process.
var reached = func(step string) {}
