package files_test

import (
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/proto/files"
	"github.com/meros-project/meros/offer"
)

func TestTreeCache_KeepsTheNewestTreesWithinItsLimits(t *testing.T) {
	var cache files.TreeCache
	refOf := func(id int, size int64) offer.FileRef {
		content := files.Content{Kind: files.KindTree, Digest: fmt.Sprintf("%064x", id), Size: size}
		return files.Ref{Content: content, Space: files.SpaceOf(""), MAC: strings.Repeat("0", 32)}.Text()
	}
	loads := func(id int, size int64) (loaded bool) {
		want := files.Tree{Entries: []files.Entry{{Path: fmt.Sprint(id)}}}
		got, err := cache.Get(refOf(id, size), func() (files.Tree, error) { loaded = true; return want, nil })
		require.NoError(t, err)
		require.Equal(t, want, got)
		return loaded
	}

	_, err := cache.Get(refOf(0, 1), func() (files.Tree, error) { return files.Tree{}, io.ErrUnexpectedEOF })
	require.ErrorIs(t, err, io.ErrUnexpectedEOF)
	for id := range 17 {
		require.True(t, loads(id, 1), "a failure is not kept")
	}
	require.False(t, loads(1, 1))
	require.True(t, loads(0, 1), "the 17th tree has replaced it")

	require.True(t, loads(100, 16<<20))
	require.False(t, loads(100, 16<<20), "the newest tree may have any size")
	require.True(t, loads(0, 1))
	require.True(t, loads(1, 1))
	require.False(t, loads(0, 1), "the large tree's room is free again")
	require.True(t, loads(100, 16<<20))
}
