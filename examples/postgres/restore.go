package postgres

import (
	"bytes"
	"context"
	"errors"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/meros-project/meros/election"
)

var _ election.Restorable = (*Elector)(nil)

// HasCluster implements election.Restorable.
func (e *Elector) HasCluster(ctx context.Context) (found bool, err error) {
	if err := e.store.create(ctx); err != nil {
		return false, err
	}
	err = e.store.db.QueryRow(ctx, `SELECT last_index > 0 FROM meros_lease`).Scan(&found)
	return found, err
}

// Seed implements election.Restorable. Its transaction locks the lease's row, so no master begins a log meanwhile.
func (e *Elector) Seed(ctx context.Context, index uint64, state election.Snapshot) error {
	var content bytes.Buffer
	if _, err := state.WriteTo(&content); err != nil {
		return err
	}
	if err := e.store.create(ctx); err != nil {
		return err
	}
	return pgx.BeginFunc(ctx, e.store.db, func(tx pgx.Tx) error {
		claimed, err := tx.Exec(ctx, `UPDATE meros_lease SET last_index = $1 WHERE last_index = 0`, index)
		if err != nil {
			return err
		}
		if claimed.RowsAffected() == 0 {
			return errors.New("postgres: the database holds a cluster")
		}
		for part := range slices.Chunk(content.Bytes(), batchBytes) {
			if _, err := tx.Exec(ctx, `INSERT INTO meros_seed (index, content) VALUES ($1, $2)`, index, part); err != nil {
				return err
			}
		}
		return nil
	})
}

// restoreSeed gives the state machine what Seed has stored, if anything.
func (e *Elector) restoreSeed(ctx context.Context) error {
	var index uint64
	var part []byte
	var content bytes.Buffer
	rows, _ := e.store.db.Query(ctx, `SELECT index, content FROM meros_seed ORDER BY part`) // the rows have the error too
	_, err := pgx.ForEachRow(rows, []any{&index, &part}, func() error {
		_, err := content.Write(part)
		return err
	})
	if err != nil || index == 0 {
		return err
	}
	e.applied = index
	return e.env.StateMachine.Restore(&content)
}
