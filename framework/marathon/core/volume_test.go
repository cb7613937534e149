package core

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// The fixture is a store as this package wrote it when it first recorded lost volumes: /cache has
// restarted on an empty volume, /db waits for an operator, and /files has a spare volume and was
// being moved.
func TestLoad_VolumesFixture(t *testing.T) {
	w := loadFixture(t, "store-volumes.json")
	require.Contains(t, w.out.String(), "wipe files", "the target")
	require.NotContains(t, w.out.String(), "launch db")
	w.pass(3 * time.Second)
	var problems, volumes []string
	for _, p := range w.c.problems {
		problems = append(problems, p.Code+" "+p.Subject)
	}
	for _, v := range w.c.Volumes() {
		volumes = append(volumes, v.App+" "+v.State)
	}
	require.Subset(t, problems, []string{"volume-lost /cache", "volume-awaits-operator /db"})
	require.Equal(t, []string{"/db idle", "/files in-use", "/files idle", "/files deleting"}, volumes)
	require.True(t, w.c.appOf("/files").idleVolumes[0].Spare)
}
