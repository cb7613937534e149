package restore

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/storage/integrity"
)

const placeRecordFixture = "testdata/restore-record.json"

func TestPlaceRecord(t *testing.T) {
	text, err := os.ReadFile(placeRecordFixture)
	require.NoError(t, err)
	record, err := parsePlaceRecord("fixture", text)
	require.NoError(t, err)
	want := placeRecord{Format: 1, ClusterID: "meros-0123456789abcdef", Backup: "20261229T214800Z-3f9a1c", Reign: 1798580880000000, NextSlave: 16390, NextFramework: 262146}
	require.Equal(t, want, record)

	_, err = parsePlaceRecord("cut", text[:len(text)/2])
	require.Error(t, err)
	want.NextSlave = maxRecordedID + 1
	text, err = integrity.MarshalJSON(want)
	require.NoError(t, err)
	_, err = parsePlaceRecord("high", text)
	require.ErrorContains(t, err, "too high")
}

func FuzzPlaceRecord(f *testing.F) {
	text, err := os.ReadFile(placeRecordFixture)
	require.NoError(f, err)
	f.Add(text)
	f.Fuzz(func(t *testing.T, text []byte) {
		if record, err := parsePlaceRecord("record", text); err == nil {
			require.LessOrEqual(t, max(record.NextSlave, record.NextFramework), uint64(maxRecordedID))
		}
	})
}
