package fileserver

import (
	"context"
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/proto/files"
	"github.com/meros-project/meros/master/filestore"
	"github.com/meros-project/meros/offer"
)

type abortingStore struct {
	filestore.Store
	prefix  string
	refused int
	err     error
}

func (s *abortingStore) AbortAbandoned(_ context.Context, prefix string) (int, error) {
	s.prefix = prefix
	return s.refused, s.err
}

func TestCollect_AbortsAbandonedUploads(t *testing.T) {
	r := newRig(t)
	bucket := &abortingStore{Store: r.server.cfg.Store, err: errors.New("access denied")}
	r.server.cfg.Store = bucket
	r.put("a", files.KindValue, "unused")
	freed, err := r.collect("admin", "0s")
	require.NoError(t, err)
	require.Equal(t, 1, freed)
	require.Equal(t, "c/", bucket.prefix)
	require.Equal(t, "files-cleanup-failed", r.server.Problems()[0].Code)
	require.Equal(t, offer.SeverityInfo, r.server.Problems()[0].Severity)

	bucket.refused = 1
	_, err = r.collect("admin", "0s")
	require.NoError(t, err)
	require.Equal(t, offer.SeverityWarning, r.server.Problems()[0].Severity)

	bucket.err = nil
	_, err = r.collect("admin", "0s")
	require.NoError(t, err)
	require.Empty(t, r.server.Problems())
}
