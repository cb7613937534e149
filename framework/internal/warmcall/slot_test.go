package warmcall_test

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/internal/warmcall"
)

// Workers and launchers of different releases exchange these bytes.
const golden = "\x01" + "\x01\xac\x02\x01s\x03a.2\x00\x03f\n1" + "\x06\x01\x01t\x01b\x03why\x00"

var entries = []warmcall.Entry{
	{Kind: warmcall.Run, Turn: warmcall.Turn{Slot: "s", Number: 300, Attempt: "a.2"}, Data: []byte("f\n1")},
	{Kind: warmcall.Suspended, Turn: warmcall.Turn{Slot: "t", Number: 1, Attempt: "b"}, Message: "why"},
}

func TestEntries_KeepTheirFormat(t *testing.T) {
	require.Equal(t, golden, string(entries[1].Append(entries[0].Append(nil))))
	require.Equal(t, entries, slices.Collect(warmcall.Entries([]byte(golden))))
}

func TestEntries_StopAtACut(t *testing.T) {
	for n := range len(golden) {
		got := slices.Collect(warmcall.Entries([]byte(golden[:n])))
		require.Less(t, len(got), len(entries))
		require.Subset(t, entries, got)
	}
}
