package marathoncore

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	marathontypes "github.com/meros-project/meros/framework/marathon/core"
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
	require.Subset(t, problems, []string{"volume-lost /cache", "volume-missing /db"})
	require.Equal(t, []string{"/db idle", "/files in-use", "/files idle", "/files deleting"}, volumes)
	require.True(t, w.c.appOf("/files").idleVolumes[0].Spare)
}

// grownDatabase has db1, and db2 and db3 from a later scale-out. Only those two serve.
func grownDatabase(t *testing.T) *world {
	w, do := newDatabase(t)
	w.play("place; run db1")
	do("patch", `{"instances":3}`, "/db")
	w.play("place; run db2 db3; end db1")
	do("patch", `{"instances":1}`, "/db")
	return w
}

func TestScaleIn_WaitsForTheInstanceThatStays(t *testing.T) {
	w := grownDatabase(t)
	w.play("kill-done db3")
	require.True(t, w.c.instances[w.id("db2")].class&available != 0)
	require.Len(t, w.c.deployments, 1)

	w.play("pass 40s")
	require.Len(t, w.waits, 1, "db1 starts again")
	require.Equal(t, []string{"service-unavailable"}, w.problemCodes())
	require.Contains(t, w.c.problems[0].Message, "has 0 of 1 instances available, and 1 that scaling down will then stop")

	w.play("next-leader; run db2; place; run db1; kill-done db2")
	require.Empty(t, w.c.deployments)
	require.NotNil(t, w.c.instances[w.id("db1")])
	require.Len(t, w.c.appOf("/db").idleVolumes, 2)
	for _, v := range w.c.appOf("/db").idleVolumes {
		require.True(t, v.Spare)
	}
}

func TestScaleIn_AnotherRequestEndsTheWait(t *testing.T) {
	for instances, staying := range map[string]int{"0": 0, "2": 2} {
		w := grownDatabase(t)
		w.play("kill-done db3; pass 5s")
		w.request(marathontypes.Request{Do: marathontypes.Patch, ID: "/db", Force: true, Body: []byte(`{"instances":` + instances + `}`)})
		require.Equal(t, staying, w.c.appOf("/db").count(0, terminating|evacuating))
		require.Zero(t, w.c.appOf("/db").count(evacuating, terminating))
	}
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
