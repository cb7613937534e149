package controllercore

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// The fixture must never change. An operator has kept the volumes of key 2, against later ones.
func TestLoad_OpensFixtureWithOutrankedVolumes(t *testing.T) {
	w := openFile(t, "testdata/store-outranks.txt", "", 2, nil)
	o, _ := w.objects.Get("db")
	kept, _ := o.tasks.Get("2")
	require.EqualValues(t, 1893456001309999, kept.Outranks)
	require.Equal(t, w.entries[1].Value, entry("", &kept.taskRecord).Value)
}
