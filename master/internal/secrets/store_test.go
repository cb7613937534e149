package secrets

import (
	"bytes"
	"context"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/master/internal/items"
	"github.com/meros-project/meros/offer"
)

func newStore() *Store {
	state, feed := registry.New(), new(items.Feed)
	feed.Publish(state.Items())
	change := func(_ context.Context, changes ...registry.ItemChange) error {
		err := state.PutItems(changes...)
		feed.Publish(state.Items())
		return err
	}
	return New(Env{Keys: []offer.Secret{bytes.Repeat([]byte("k"), 32)}, Items: items.Table{Feed: feed, Change: change}})
}

func TestList_DecodesTheWholeHeaderAndNoValue(t *testing.T) {
	s := newStore()
	header := secretHeader{Bytes: 1, By: `a,"sealed":`, Key: "configured", KeyID: s.secretKeys()[0].id()}
	change := items.Put(secretKind, "db", registry.AnyVersion, storedSecret{header, []byte("value")})
	change.Value = change.Value[:len(change.Value)-len(`"}`)] // a decoder that reads the value fails
	require.NoError(t, s.env.Items.Change(t.Context(), change))

	require.Equal(t, []offer.SecretInfo{header.info("db")}, s.List())
}

// BenchmarkList lists 500 secrets of the smallest and of the largest size.
// Both take about 1 ms.
func BenchmarkList(b *testing.B) {
	for _, size := range []int{1, offer.MaxSecret} {
		b.Run(fmt.Sprint(size), func(b *testing.B) {
			s := newStore()
			for i := range 500 {
				_, err := s.Set(b.Context(), fmt.Sprint("s", i), make(offer.Secret, size))
				require.NoError(b, err)
			}
			for b.Loop() {
				require.Len(b, s.List(), 500)
			}
		})
	}
}
