package volumes

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/slave/internal/workdir"
)

// reboot starts the Set again as the slave does.
func (x *trashTest) reboot() {
	x.restart()
	x.UpdateMarkers(x.volume)
	x.Apply(x.volume, nil)
}

// newVanishedTest has lost the directory of its volume after a launch.
func newVanishedTest(t *testing.T) *trashTest {
	x := newTrashTest(t)
	require.NoError(t, x.Attach(x.dir))
	require.NoError(t, os.RemoveAll(x.rolesDir()))
	return x
}

func (x *trashTest) requireVanished() {
	x.t.Helper()
	x.reboot()
	require.ErrorIs(x.t, x.Attach(x.dir), errVanished)
	require.NoDirExists(x.t, x.dir)
	require.Equal(x.t, []string{x.dir}, x.vanishedDirs(x.t.Context()))
}

func TestVanished_IsNoticedOnceItMayHoldData(t *testing.T) {
	for name, use := range map[string]func(*trashTest){
		"Launch":  func(x *trashTest) { require.NoError(x.t, x.Attach(x.dir)) },
		"Restore": func(x *trashTest) { x.restore(archiveOf(x.t, "new")) },
		"Start":   (*trashTest).reboot,
	} {
		t.Run(name, func(t *testing.T) {
			x := newTrashTest(t)
			use(x)
			require.NoError(t, os.RemoveAll(x.rolesDir()))
			x.requireVanished()
			x.requireVanished() // a second start does not forget it
		})
	}
}

func TestVanished_IsNotEmpty(t *testing.T) {
	x := newVanishedTest(t)
	guard := x.NewGuard()
	for _, kind := range []offer.OperationKind{offer.OperationDestroyEmpty, offer.OperationShrinkVolume} {
		require.ErrorIs(t, guard.inspect(t.Context(), kind, &x.volume[0]), errVanished)
	}
}

func TestVanished_OutlastsUnfinishedRestores(t *testing.T) {
	x := newVanishedTest(t)
	require.Equal(t, 422, x.restore(archiveOf(t, "cut")[:1024]).Code)
	x.requireVanished()

	x.destroy("db", "backup")
	e := x.entries()[0]
	_, err := x.stageReplacement(&volumeCopy{volume: &x.volume[0], dir: x.dir}, e.data(), e.id())
	require.NoError(t, err)
	x.requireVanished() // after a crash before the exchange

	require.Equal(t, 200, x.recover(e.id()).Code)
	require.NoError(t, x.Attach(x.dir))
	x.requireContents("backup")
}

func TestVanished_RestoreYieldsToChanges(t *testing.T) {
	for name, change := range map[string]func(*trashTest){
		"Deleted":  func(x *trashTest) { x.Apply(nil, x.volume) },
		"Returned": func(x *trashTest) { require.NoError(x.t, makeDir(x.dir)) },
	} {
		t.Run(name, func(t *testing.T) {
			x := newVanishedTest(t)
			x.space = func() workdir.Space {
				change(x)
				return withFree(500)
			}

			require.Equal(t, 409, x.restore(archiveOf(t, "new")).Code)
			require.NoFileExists(t, x.dir+"/f")
		})
	}
}

func TestVanished_DoesNotBlockANewVolumeWithItsID(t *testing.T) {
	for name, end := range map[string]func(*trashTest){
		"Deleted":         func(x *trashTest) { x.Apply(nil, x.volume) },
		"NoLongerOffered": func(x *trashTest) { x.UpdateMarkers(nil) },
	} {
		t.Run(name, func(t *testing.T) {
			x := newVanishedTest(t)
			end(x)

			x.reboot() // the new volume is in the journal, but was never created
			require.DirExists(t, x.dir)
		})
	}
}

func TestMarker_FailureDoesNotStopALaunch(t *testing.T) {
	x := newTrashTest(t)
	require.NoError(t, os.WriteFile(x.env.WorkDir()+"/meta", nil, 0o600))
	require.NoError(t, x.Attach(x.dir))
	require.Contains(t, x.log.String(), "failed to record a volume")
}

func TestMarker_ReadsFixture(t *testing.T) {
	x := newTrashTest(t)
	require.NoError(t, os.CopyFS(x.env.WorkDir(), os.DirFS("testdata/markers")))
	_, volume := volumeOf("team/db", "v", 1)
	require.ErrorIs(t, x.CheckPresent(&volume[0]), errVanished)
}
