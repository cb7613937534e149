package core

import (
	"encoding/json"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/offer"
)

// The fixture is a store as this package wrote it when versions and instances first recorded their
// availability: "good" ran and was ready, and "bad" and then "worse" were deployed over it.
func TestLoad_AvailabilityFixture(t *testing.T) {
	text, err := os.ReadFile("../testdata/store-availability.json")
	require.NoError(t, err)
	var stored map[string]string
	require.NoError(t, json.Unmarshal(text, &stored))
	w := newWorld(t, Config{Seed: 1})
	for key, value := range stored {
		w.store[key] = []byte(value)
	}
	w.begin()
	require.Len(t, w.c.Versions("/web"), 3)
	require.Equal(t, w.c.Versions("/web")[2:], w.c.AvailableVersions("/web"))

	w.status(w.id("web1"), offer.Running)
	w.request(Request{Do: Cancel, ID: w.c.deployments[0].ID})
	app, _ := w.c.App("/web", false)
	require.Equal(t, "good", app.Cmd)
	require.Equal(t, 1, app.TasksAvailable, "without another readiness check")
}
