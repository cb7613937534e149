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

// The fixture is a store as this package wrote it when it first ranked volumes: /db was scaled to 1,
// 2 and 3 instances, and then to 2 before the third had started.
func TestLoad_VolumeRanksFixture(t *testing.T) {
	a := loadFixture(t, "store-volume-ranks.json").c.appOf("/db")
	require.Equal(t, a.versions[0].at, a.latest().created)
	var inUse []standing
	for _, i := range a.instances.Values() {
		inUse = append(inUse, i.volumes)
	}
	require.ElementsMatch(t, []standing{{Rank: 1}, {Rank: 2}}, inUse)
	require.Len(t, a.idleVolumes, 1)
	require.Equal(t, standing{Rank: 3, Spare: true}, a.idleVolumes[0].standing)
	require.True(t, a.idleVolumes[0].Unused)
}
