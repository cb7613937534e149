package postgres

import (
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/election"
	pgserver "github.com/meros-project/meros/internal/testutil/postgres"
)

func TestStore_BatchesAreBoundedInBytes(t *testing.T) {
	db, err := pgxpool.New(t.Context(), pgserver.Start(t).URL)
	require.NoError(t, err)
	defer db.Close()
	s := store{db: db, ttl: 10 * time.Minute}
	require.NoError(t, s.create(t.Context()))
	queue := &term{wake: make(chan struct{}, 1)}
	for range 5 {
		queue.Propose(make([]byte, election.MaxEntry), nil)
	}
	sizes := []int{2, 2, 1}
	for _, want := range sizes {
		entries, _, _ := queue.take()
		require.Equal(t, want, len(entries))
		_, err := s.append(t.Context(), "token", true, entries)
		require.NoError(t, err)
	}
	for i, want := range sizes {
		_, entries, err := s.read(t.Context(), uint64(2*i))
		require.NoError(t, err)
		n, full := firstBatch(entries)
		require.Equal(t, want, len(entries))
		require.Equal(t, want, n)
		require.Equal(t, want == 2, full)
	}
}
