//go:build linux

package volumes_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/volumecluster"
	"github.com/meros-project/meros/master/client"
	"github.com/meros-project/meros/master/volumes"
	"github.com/meros-project/meros/offer/resource"
)

func TestList_NamesWhoDidNotAnswer(t *testing.T) {
	withCluster(t, func(t *testing.T, c *volumecluster.Cluster) {
		id := c.StartApp("/db", "old")
		inv := c.Inventory()
		require.Empty(t, inv.Unanswered)
		require.Equal(t, []volumes.Volume{{ID: id, Owner: "/db", Role: "db", Path: "data0", Slave: ash, Hostname: "host2", Size: resource.Units(8),
			Bytes: 3, State: volumes.InUse, Lineage: strings.TrimSuffix(id, ".0")}}, inv.Volumes)

		startObject(c, false)
		c.StopAsh()
		require.ErrorIs(t, errorOf(c.Delete(t.Context(), id, volumes.Options{})), volumes.ErrSlaveAway)
		require.ErrorIs(t, restoring(t, c, id)(), volumes.ErrSlaveAway)

		c.Intercept(answering("/service/", http.StatusInternalServerError, ""))
		var silent []string
		for _, u := range c.Inventory().Unanswered {
			require.Error(t, u.Err)
			silent = append(silent, u.Framework+string(u.Slave))
		}
		require.Equal(t, []string{"apps", "store", "s-2"}, silent)
	})
}

func TestList_NamesAMarathonThatDoesNotExist(t *testing.T) {
	withCluster(t, func(t *testing.T, c *volumecluster.Cluster) {
		misnamed := volumes.New(c.Masters, volumes.Config{})
		inv, err := misnamed.List(t.Context())
		require.NoError(t, err)
		require.Empty(t, inv.Unanswered, "a cluster without apps' volumes needs no Marathon")

		c.StartApp("/db", "old")
		inv, err = misnamed.List(t.Context())
		require.NoError(t, err)
		require.Empty(t, inv.Of("/db"))
		require.Len(t, inv.Unanswered, 1)
		require.Equal(t, "marathon", inv.Unanswered[0].Framework)
		require.ErrorContains(t, inv.Unanswered[0].Err, "Config.Marathon")
	})
}

func TestList_MarksOutdatedEntries(t *testing.T) {
	withCluster(t, func(t *testing.T, c *volumecluster.Cluster) {
		id := c.StartApp("/db", "old")
		restored, err := c.Restore(t.Context(), id, c.Pack("new"), volumes.Options{})
		require.NoError(t, err)
		entry := c.Inventory().Trash[0]
		require.Equal(t, restored.Replaced, entry.ID)
		require.Equal(t, volumes.ReasonReplaced, entry.Reason)
		require.Empty(t, entry.WhyOutdated)

		c.Await("/db", volumes.InUse)
		require.NoError(t, restoring(t, c, id)())
		require.Contains(t, c.Inventory().Trash[1].WhyOutdated, "is newer")
	})
}

// A recovery uses up the newer entry, which was the only sign that the older one is of a move.
func TestList_KeepsAnEntryOutdatedAfterARecovery(t *testing.T) {
	withCluster(t, func(t *testing.T, c *volumecluster.Cluster) {
		require.NoError(t, errorOf(c.Move(t.Context(), c.StartApp("/db", "old"), birch, volumes.Options{})))
		c.Await("/db", volumes.InUse)
		c.Send(http.MethodDelete, "/service/apps/v2/apps/db?force=true", "")
		time.Sleep(5 * time.Second)
		c.PutApp("/db", "?awaitData=true", 1)
		id := c.Await("/db", volumes.Lost)[0].ID
		require.Empty(t, c.Inventory().Trash[0].WhyOutdated)

		require.NoError(t, recovering(t, c, id, volumes.Options{})())
		trash := c.Inventory().Trash
		require.Len(t, trash, 1)
		require.Contains(t, trash[0].WhyOutdated, "may be newer")
	})
}

func TestConfirm_ComesBeforeAnyChange(t *testing.T) {
	withCluster(t, func(t *testing.T, c *volumecluster.Cluster) {
		ctx, id := t.Context(), c.StartApp("/db", "old", "log")
		restored, err := c.Restore(ctx, id, c.Pack("new"), volumes.Options{})
		require.NoError(t, err)
		waiting := startObject(c, true)
		forbidChanges(t, c)

		var losses []int
		declined := errors.New("declined")
		o := volumes.Options{Stop: true, Confirm: func(step volumes.Step) error {
			losses = append(losses, len(step.Loses))
			require.Equal(t, len(step.Loses) > 0, step.KeptFor > 0 || step.NotKept != nil)
			return declined
		}}
		require.Equal(t, declined, errorOf(c.Save(ctx, id, io.Discard, o)))
		require.Equal(t, declined, errorOf(c.Restore(ctx, id, c.Pack("new"), o)))
		require.Equal(t, declined, errorOf(c.Move(ctx, id, birch, o)))
		require.Equal(t, declined, errorOf(c.Recover(ctx, id, restored.Replaced, o)))
		require.Equal(t, declined, errorOf(c.Delete(ctx, id, o)))
		o.EndWait = true
		require.Equal(t, declined, errorOf(c.Delete(ctx, waiting.ID, o)))
		require.Equal(t, []int{0, 1, 0, 1, 2, 0}, losses)
	})
}

func forbidChanges(t *testing.T, c *volumecluster.Cluster) {
	c.Intercept(func(w http.ResponseWriter, r *http.Request, server http.Handler) {
		assert.Contains(t, []string{http.MethodGet, http.MethodHead}, r.Method, r.URL)
		server.ServeHTTP(w, r)
	})
}

func TestProgress_CannotDelayTheRenewal(t *testing.T) {
	withCluster(t, func(t *testing.T, c *volumecluster.Cluster) {
		id := c.StartApp("/db", "old")
		var phases []volumes.Phase
		_, err := c.Move(t.Context(), id, birch, volumes.Options{Progress: func(p volumes.Progress) {
			phases = append(phases, p.Phase)
			time.Sleep(time.Minute)
			require.ErrorIs(t, errorOf(c.Delete(t.Context(), id, volumes.Options{})), volumes.ErrHeld)
		}})
		require.NoError(t, err)
		require.Subset(t, phases, []volumes.Phase{volumes.Stopping, volumes.Copying})
		require.Equal(t, "s-1:old", onVolumesOf(c, "/db")())

		require.ErrorIs(t, errorOf(c.Delete(t.Context(), id, volumes.Options{})), client.ErrNotFound, "only Move follows an old ID")
		require.ErrorIs(t, errorOf(c.Move(t.Context(), id, ash, volumes.Options{})), client.ErrNotFound)
	})
}

func TestSave_OfARunningTaskNeedsAChoice(t *testing.T) {
	withCluster(t, func(t *testing.T, c *volumecluster.Cluster) {
		for _, id := range []string{c.StartApp("/db", "old"), startObject(c, false).ID} {
			require.ErrorIs(t, errorOf(c.Save(t.Context(), id, io.Discard, volumes.Options{})), volumes.ErrInUse)

			live, err := c.Save(t.Context(), id, io.Discard, volumes.Options{AllowInUse: true})
			require.NoError(t, err)
			require.Contains(t, fmt.Sprint(live.Warnings), "may not fit together")

			stopped, err := c.Save(t.Context(), id, io.Discard, volumes.Options{Stop: true})
			require.NoError(t, err)
			require.Empty(t, stopped.Warnings)
		}
	})
}

func TestSave_EndsIfTheSlaveDiesBeforeTheStop(t *testing.T) {
	withCluster(t, func(t *testing.T, c *volumecluster.Cluster) {
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
		defer cancel()
		o := volumes.Options{Stop: true, Progress: func(volumes.Progress) { c.StopAsh() }}
		require.ErrorIs(t, errorOf(c.Save(ctx, c.StartApp("/db", "old"), io.Discard, o)), volumes.ErrSlaveAway)
	})
}

func TestMove_CanBeRepeatedAtOnce(t *testing.T) {
	withCluster(t, func(t *testing.T, c *volumecluster.Cluster) {
		id := c.StartApp("/db", "old")
		first, err := c.Move(t.Context(), id, birch, volumes.Options{})
		require.NoError(t, err)

		forbidChanges(t, c)
		second, err := c.Move(t.Context(), id, birch, volumes.Options{})
		require.NoError(t, err)
		require.Equal(t, first.ID, second.ID)
	})
}

func TestMove_HeedsAnErrorAfterTheArchive(t *testing.T) {
	withCluster(t, func(t *testing.T, c *volumecluster.Cluster) {
		id := c.StartApp("/db", "old")
		c.Intercept(func(w http.ResponseWriter, r *http.Request, server http.Handler) {
			server.ServeHTTP(w, r)
			if r.Method == http.MethodGet && r.URL.Path == "/volumes/archive" {
				w.Header().Set("Meros-Error", `"bad sector"`)
			}
		})
		require.ErrorContains(t, errorOf(c.Move(t.Context(), id, birch, volumes.Options{})), "bad sector")
		require.ErrorContains(t, errorOf(c.Save(t.Context(), id, io.Discard, volumes.Options{Stop: true})), "bad sector")
		require.Equal(t, "s-2:old", onVolumesOf(c, "/db")())
	})
}

func TestRestore_StopsNothingForABadArchive(t *testing.T) {
	withCluster(t, func(t *testing.T, c *volumecluster.Cluster) {
		id := c.StartApp("/db", "old")
		consumed := c.Pack("new")
		require.NoError(t, errorOf(c.Restore(t.Context(), id, consumed, volumes.Options{})))

		forbidChanges(t, c)
		cut := io.NewSectionReader(c.Pack(strings.Repeat("x", 5000)), 0, 4096)
		for _, archive := range []io.Reader{consumed, cut, bytes.NewBufferString("no archive"), c.Pack(strings.Repeat("x", 9<<20))} {
			require.ErrorIs(t, errorOf(c.Restore(t.Context(), id, archive, volumes.Options{})), volumes.ErrBadArchive)
		}
	})
}

// The data are replaced before Marathon hears of it, so its refusal does not mean "unchanged".
func TestRestore_IsInDoubtIfMarathonFailsDuringTheCopy(t *testing.T) {
	withCluster(t, func(t *testing.T, c *volumecluster.Cluster) {
		id := c.StartApp("/db", "old")
		_, err := c.Restore(t.Context(), id, c.Pack("new"), volumes.Options{Progress: func(p volumes.Progress) {
			if p.Phase == volumes.Copying {
				c.Intercept(answering("/service/", http.StatusInternalServerError, "broken"))
			}
		}})

		c.Intercept(nil)
		require.Equal(t, "new", c.Contents()[id])
		require.True(t, inDoubt(err), err)
	})
}

type readerFunc func()

func (f readerFunc) Read([]byte) (int, error) {
	f()
	return 0, io.ErrNoProgress
}

func TestRestore_OutlivesItsReader(t *testing.T) {
	withCluster(t, func(t *testing.T, c *volumecluster.Cluster) {
		id := c.StartApp("/db", "old")
		restore := func(ctx context.Context, atEnd readerFunc) error {
			defer func() { require.Equal(t, "s-2:old", onVolumesOf(c, "/db")()) }()
			return errorOf(c.Restore(ctx, id, io.MultiReader(c.Pack("new"), atEnd), volumes.Options{}))
		}
		require.ErrorIs(t, restore(t.Context(), func() {}), io.ErrNoProgress)
		require.ErrorContains(t, restore(t.Context(), runtime.Goexit), "Goexit")
		require.PanicsWithValue(t, "mine", func() { _ = restore(t.Context(), func() { panic("mine") }) })

		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		require.ErrorIs(t, restore(ctx, func() { <-t.Context().Done() }), context.DeadlineExceeded)

		require.ErrorContains(t, restore(t.Context(), func() {
			c.Intercept(answering("/v2/volumes/db", http.StatusConflict, "the hold is over"))
			<-t.Context().Done()
		}), "the hold is over")
	})
}

func TestRecover_SurvivesTheLostAnswerToARename(t *testing.T) {
	withCluster(t, func(t *testing.T, c *volumecluster.Cluster) {
		id := reviveApp(c, "old", "old")
		c.Intercept(func(w http.ResponseWriter, r *http.Request, server http.Handler) {
			if r.URL.Path == "/volumes/trash/recover" {
				server.ServeHTTP(httptest.NewRecorder(), r)
				panic(http.ErrAbortHandler)
			}
			server.ServeHTTP(w, r)
		})
		first, err := c.Recover(t.Context(), id, c.Inventory().Trash[0].ID, volumes.Options{})
		require.NoError(t, err)
		require.Len(t, first.Awaited, 1)
		require.NoError(t, recovering(t, c, first.Awaited[0], volumes.Options{})())
		require.Equal(t, "s-2:old,old", onVolumesOf(c, "/db")())
	})
}

func TestDelete_NeedsTheVolumesOwnMarathon(t *testing.T) {
	withCluster(t, func(t *testing.T, c *volumecluster.Cluster) {
		id := c.StartApp("/db", "old")
		c.Send(http.MethodPatch, "/service/apps/v2/apps/db?force=true", `{"instances":0}`)
		c.Await("/db", volumes.Idle)

		misnamed := volumes.New(c.Masters, volumes.Config{})
		require.ErrorContains(t, errorOf(misnamed.Delete(t.Context(), id, volumes.Options{})), "Config.Marathon")
		c.Intercept(answering("/v2/volumes", http.StatusForbidden, "not yours"))
		require.ErrorContains(t, errorOf(c.Delete(t.Context(), id, volumes.Options{AllowUnheld: true})), "not yours")
		require.Equal(t, "old", c.Contents()[id])

		require.NoError(t, errorOf(misnamed.Delete(t.Context(), id, volumes.Options{AllowUnheld: true})))
	})
}

func TestSave_ReportsADisconnectedMarathonAsNoLeader(t *testing.T) {
	withCluster(t, func(t *testing.T, c *volumecluster.Cluster) {
		id := c.StartApp("/db", "old")
		c.Intercept(answering("/frameworks", http.StatusOK, `{"frameworks":[{"name":"away"}]}`))
		disks := volumes.New(c.Masters, volumes.Config{Marathon: "away"})
		require.ErrorIs(t, errorOf(disks.Save(t.Context(), id, io.Discard, volumes.Options{Stop: true})), client.ErrNoLeader)
	})
}

func TestDelete_EitherEndsAWaitOrDestroys(t *testing.T) {
	withCluster(t, func(t *testing.T, c *volumecluster.Cluster) {
		ctx, endWait := t.Context(), volumes.Options{EndWait: true}
		ofApp, waiting := c.StartApp("/db", "old"), startObject(c, true).ID
		require.ErrorContains(t, errorOf(c.Delete(ctx, waiting, volumes.Options{})), "Options.EndWait")

		c.Intercept(answering("/v1/objects/db", http.StatusInternalServerError, "silent"))
		require.ErrorContains(t, errorOf(c.Delete(ctx, waiting, volumes.Options{EndWait: true, AllowUnheld: true})), "silent")
		c.Intercept(nil)
		require.NoError(t, errorOf(c.Delete(ctx, waiting, endWait)))

		forbidChanges(t, c)
		require.NoError(t, errorOf(c.Delete(ctx, waiting, endWait)))
		require.ErrorContains(t, errorOf(c.Delete(ctx, ofApp, endWait)), "Options.EndWait")
	})
}

func TestDelete_RefusesAnObjectsVolumeInUseBeforeItAsks(t *testing.T) {
	withCluster(t, func(t *testing.T, c *volumecluster.Cluster) {
		id := startObject(c, false).ID
		decline := func(volumes.Step) error { return errors.New("declined") }
		require.ErrorIs(t, errorOf(c.Delete(t.Context(), id, volumes.Options{Confirm: decline})), volumes.ErrInUse)
	})
}

func TestDelete_RefusesAnIDOnTwoSlaves(t *testing.T) {
	withCluster(t, func(t *testing.T, c *volumecluster.Cluster) {
		createVolume(c, ash, "shard")
		createVolume(c, birch, "shard")
		require.ErrorAs(t, errorOf(c.Delete(t.Context(), "shard", volumes.Options{})), new(*client.AmbiguousError))

		require.NoError(t, errorOf(c.Delete(t.Context(), "shard", volumes.Options{On: ash})))
		left := c.Inventory().Volumes
		require.Len(t, left, 1)
		require.Equal(t, birch, left[0].Slave)
	})
}

func TestClient_SendsNoTokenToAnUnverifiedMarathon(t *testing.T) {
	withCluster(t, func(t *testing.T, c *volumecluster.Cluster) {
		var reached atomic.Int64
		c.Intercept(func(w http.ResponseWriter, r *http.Request, server http.Handler) {
			if r.Host == "127.0.0.1:9" { // in memory
				reached.Add(1)
			}
			answering("/access/services/marathon", http.StatusOK, `{"url":"http://127.0.0.1:9"}`)(w, r, server)
		})
		for _, token := range []string{"secret", ""} {
			masters, err := client.New(client.Config{Masters: []string{volumecluster.Address}, Token: token})
			require.NoError(t, err)
			_, err = volumes.New(masters, volumes.Config{}).List(t.Context())
			require.NoError(t, err)
			require.Equal(t, token == "", reached.Load() > 0)
			masters.Close()
		}
	})
}

func TestManual_QuotesTheExample(t *testing.T) {
	read := func(name string) string {
		text, err := os.ReadFile(name)
		require.NoError(t, err)
		return strings.Join(strings.Fields(string(text)), " ")
	}
	blocks := regexp.MustCompile("```go (.*?)```").FindAllStringSubmatch(read("../../docs/volumes.md"), -1)
	require.NotEmpty(t, blocks)
	for _, block := range blocks {
		require.Contains(t, read("example_test.go"), block[1])
	}
}
