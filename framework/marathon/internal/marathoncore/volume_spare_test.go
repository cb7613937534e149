package marathoncore

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestVolumes_SpareOnesDoNotReplaceDeletedOrLostOnes(t *testing.T) {
	for _, how := range []string{"deleted", "lost", "deleted while stopped"} {
		t.Run(how, func(t *testing.T) {
			w, do := newDatabaseOnLoss(t, "restart")
			do("place", "")
			do("run", "db1")
			do("patch", `{"instances":2}`, "/db")
			do("place", "")
			do("run", "db2")
			do("patch", `{"instances":1}`, "/db")
			do("kill-done", "db2")

			if how == "deleted while stopped" {
				do("patch", `{"instances":0}`, "/db")
			}
			if how == "lost" {
				do("gone", "", "db1")
			} else {
				do("change-volumes", `{"action":"hold","stop":true}`, "/db", "db1")
				do("kill-done", "db1")
				do("change-volumes", `{"action":"delete"}`, "/db", "db1")
			}
			if how == "deleted while stopped" {
				do("next-leader", "")
				do("patch", `{"instances":1}`, "/db")
			}
			w.pass(time.Minute)
			require.NotNil(t, w.c.appOf("/db").idleVolume(w.id("db2")), "the spare volume was taken")
			do("place", "")
			do("run", "db3")
			require.Contains(t, do("patch", `{"instances":2}`, "/db"), "launch db2 at home on s2")
		})
	}
}

func TestVolumes_ASpareOneReturnsAfterAFailoverDuringAScaleOut(t *testing.T) {
	_, do := newDatabase(t)
	do("place", "")
	do("run", "db1")
	do("patch", `{"instances":3}`, "/db")
	do("place", "")
	do("run", "db2 db3")
	do("patch", `{"instances":1}`, "/db")
	do("kill-done", "db2 db3")
	require.Contains(t, do("patch", `{"instances":2}`, "/db"), "at home")
	require.Contains(t, do("next-leader", ""), "at home")
}

// The fixture is a store as this package wrote it when spare volumes first recorded the app's scale:
// /db was scaled from 2 to 1, and the volume that it kept was deleted.
func TestLoad_VolumeScaleFixture(t *testing.T) {
	w := loadFixture(t, "store-volume-scale.json")
	w.pass(time.Minute)
	a := w.c.appOf("/db")
	require.Equal(t, 1, a.instances.Len())
	require.Len(t, a.idleVolumes, 1)
	require.Equal(t, 1, a.idleVolumes[0].Scale)
}
