package secrets

import (
	"bytes"
	"context"
	"encoding/json"
	"flag"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/api/review"
	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/master/internal/items"
	"github.com/meros-project/meros/offer"
)

var writeSecretsFixture = flag.Bool("write-secrets-fixture", false, "write testdata/secrets-v1.json; a released fixture must never change")

// The fixture has one secret under the registry's key and one under a configured key.
func TestSecrets_Fixture(t *testing.T) {
	const file = "testdata/secrets-v1.json"
	old, current := offer.Secret(bytes.Repeat([]byte("o"), 32)), offer.Secret(bytes.Repeat([]byte("n"), 32))
	with := func(table []registry.ItemChange, keys []offer.Secret, do func(*testing.T, *Store)) {
		state, feed := registry.New(), new(items.Feed)
		change := func(_ context.Context, changes ...registry.ItemChange) error {
			err := state.PutItems(changes...)
			feed.Publish(state.Items())
			return err
		}
		require.NoError(t, change(t.Context(), table...))
		do(t, New(Env{Keys: keys, Items: items.Table{Feed: feed, Change: change}}))
	}
	var table []registry.ItemChange
	if *writeSecretsFixture {
		for name, keys := range map[string][]offer.Secret{"plain": nil, "team/keyed": {old}} {
			with(nil, keys, func(t *testing.T, s *Store) {
				_, err := s.Set(t.Context(), name, offer.Secret("value of "+name))
				require.NoError(t, err)
				for _, kind := range []string{secretKind, secretKeyKind} {
					for it := range s.env.Items.Current().OfKind(kind) {
						table = append(table, registry.ItemChange{Kind: it.Kind, Key: it.Key, Value: it.Value})
					}
				}
			})
		}
		text, _ := json.MarshalIndent(table, "", " ")
		require.NoError(t, os.WriteFile(file, append(text, '\n'), 0o644))
	}
	text, err := os.ReadFile(file)
	require.NoError(t, err)
	require.NoError(t, json.Unmarshal(text, &table))

	with(table, []offer.Secret{current, old}, func(t *testing.T, s *Store) {
		for _, name := range []string{"plain", "team/keyed"} {
			value, err := s.openSecret(name)
			require.NoError(t, err)
			assert.Equal(t, "value of "+name, string(value))
		}
		// The key that a snapshot reveals makes no tickets for the secrets under other keys.
		revealed := s.secretKeys()[2]
		require.Equal(t, keyInRegistry, revealed.place)
		for name, want := range map[string]bool{"plain": true, "team/keyed": false} {
			_, err := s.Fetch(review.SecretRequest{Name: name, Ticket: revealed.ticket("", "", name, time.Now().Unix()+1)})
			assert.Equal(t, want, err == nil, name)
		}
	})
	with(table, []offer.Secret{current}, func(t *testing.T, s *Store) {
		_, err := s.openSecret("team/keyed")
		assert.ErrorContains(t, err, `secret "team/keyed": the leading master does not have the key`)
		list := s.List()
		assert.Equal(t, []bool{false, true}, []bool{list[0].Unreadable, list[1].Unreadable})
	})
}
