package postgres

import (
	"context"
	"errors"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
)

// schema runs as one transaction. The lock keeps two masters from creating the tables at once.
const schema = `
SELECT pg_advisory_xact_lock(hashtext('meros'));
CREATE TABLE IF NOT EXISTS meros_log (index bigint PRIMARY KEY, entry bytea NOT NULL);
CREATE TABLE IF NOT EXISTS meros_seed (part serial PRIMARY KEY, index bigint NOT NULL, content bytea NOT NULL);
CREATE TABLE IF NOT EXISTS meros_lease (token text, holder text, expires timestamptz, last_index bigint);
INSERT INTO meros_lease SELECT '', '', '-infinity', 0 WHERE NOT EXISTS (SELECT FROM meros_lease)`

// write renews or takes the lease and appends entries, or does neither. That is the fencing: a leader
// that was paused finds another's token, whatever its own clock says. The lock on the lease's row also
// orders the commits, so a reader never sees a gap.
const write = `
WITH lease AS (
	UPDATE meros_lease SET token = $1, holder = $2, expires = clock_timestamp() + $3::interval,
		last_index = last_index + cardinality($4::bytea[])
	WHERE token = $1 OR ($5 AND expires < clock_timestamp())
	RETURNING last_index - cardinality($4::bytea[]) AS before
), appended AS (
	INSERT INTO meros_log SELECT before + n, entry FROM lease, unnest($4::bytea[]) WITH ORDINALITY AS new(entry, n)
)
SELECT before + 1 FROM lease`

// A batch of entries is read or appended in one call, which has a fixed time. It ends with the entry
// that brings it to batchEntries or batchBytes, so it fits that time on a slow link too.
const (
	batchEntries = 500
	batchBytes   = 256 << 10
)

// firstBatch returns how many of the entries form one batch, and whether they fill it.
func firstBatch(entries [][]byte) (n int, full bool) {
	size := 0
	for i, entry := range entries {
		size += len(entry)
		if i+1 == batchEntries || size >= batchBytes {
			return i + 1, true
		}
	}
	return len(entries), false
}

var errFenced = errors.New("another master holds the lease")

// A store is the tables. Each call has half of the lease's time.
type store struct {
	db     *pgxpool.Pool
	holder string
	ttl    time.Duration
}

func (s store) create(ctx context.Context) error {
	_, err := s.db.Exec(ctx, schema)
	return err
}

// append returns the index of the first entry. With take, it also succeeds if the lease has expired.
func (s store) append(ctx context.Context, token string, take bool, entries [][]byte) (first uint64, err error) {
	ctx, cancel := context.WithTimeout(ctx, s.ttl/2)
	defer cancel()
	err = s.db.QueryRow(ctx, write, token, s.holder, s.ttl, append([][]byte{}, entries...), take).Scan(&first)
	if errors.Is(err, pgx.ErrNoRows) {
		err = errFenced
	}
	return first, err
}

// release lets another master take the lease at once. If it fails, the lease expires.
func (s store) release(ctx context.Context, token string) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), s.ttl/2)
	defer cancel()
	_, _ = s.db.Exec(ctx, `UPDATE meros_lease SET token = '', expires = '-infinity' WHERE token = $1`, token)
}

// read returns who holds the lease, or "", and a batch of the entries after an index.
func (s store) read(ctx context.Context, after uint64) (holder string, entries [][]byte, err error) {
	ctx, cancel := context.WithTimeout(ctx, s.ttl/2)
	defer cancel()
	err = s.db.QueryRow(ctx, `
		SELECT CASE WHEN expires > clock_timestamp() THEN holder ELSE '' END,
			ARRAY(SELECT entry FROM (
				SELECT index, entry, sum(length(entry)) OVER (ORDER BY index) - length(entry) AS preceding_bytes
				FROM meros_log WHERE index > $1 ORDER BY index LIMIT $2
			) AS page WHERE preceding_bytes < $3 ORDER BY index)
		FROM meros_lease`, after, batchEntries, batchBytes).Scan(&holder, &entries)
	return holder, entries, err
}
