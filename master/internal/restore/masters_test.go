package restore

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/core/registry"
)

func TestExpectedMasters_Fixture(t *testing.T) {
	at := time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
	want := []registry.ItemChange{{Kind: "expected-masters", Key: "all", Version: registry.AnyVersion,
		Value: []byte(`{"count":3,"restored":"2026-01-02T03:04:05Z"}`)}}
	require.Equal(t, want, expectMasters(3, Target{}, at))
	require.Equal(t, want, expectMasters(5, Target{Masters: []string{"a", "b", "c"}}, at))
	require.Empty(t, expectMasters(3, Target{Copy: true}, at))
	require.Empty(t, expectMasters(1, Target{}, at))
}
