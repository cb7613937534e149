package filecopies

import (
	"bytes"
	"errors"
	"io"
	"io/fs"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/internal/proto/files"
	"github.com/meros-project/meros/internal/storage/copyfile"
	"github.com/meros-project/meros/master/internal/items"
)

const pack = cluster + "/0123456789abcdef/packs/A.pack"

// The contract of filestore.Store holds with plain files, and with copies under any leader.
func TestStore_Contract(t *testing.T) {
	for _, masters := range []int{1, 3} {
		inWorld(t, masters, func(w *world) {
			t, ctx, nodes := w.t, w.t.Context(), w.nodes()
			if masters > 1 {
				w.withhold(nodes[2])
			}
			want := w.put(40_000, 1)
			maps.Copy(want, w.put(0, 2))
			require.NoError(t, w.tryPut(pack, []byte("replaced")))
			want[pack] = []byte("text")
			require.NoError(t, w.tryPut(pack, want[pack]))
			broken := io.MultiReader(strings.NewReader("te"), iotest.ErrReader(io.ErrClosedPipe))
			require.ErrorIs(t, w.leading().Put(ctx, key(3), 4, broken), io.ErrClosedPipe)
			require.Error(t, w.leading().Put(ctx, "other/key", 0, strings.NewReader("")))

			for _, n := range nodes {
				w.elect(n)
				s := w.leading()
				for key, data := range want {
					size, err := s.Size(ctx, key)
					require.NoError(t, err)
					require.EqualValues(t, len(data), size)
					for _, offset := range []int{0, len(data) / 2, len(data)} {
						got, err := w.get(key, int64(offset))
						require.NoError(t, err)
						require.True(t, bytes.Equal(data[offset:], got))
					}
				}
				_, err := s.Get(ctx, key(1), -1)
				require.Error(t, err)
				_, err = s.Size(ctx, key(3))
				require.ErrorIs(t, err, fs.ErrNotExist)

				listed := map[string]int64{}
				require.NoError(t, s.List(ctx, filepath.Dir(pack)+"/", func(key string, size int64) { listed[key] = size }))
				require.Equal(t, map[string]int64{pack: 4}, listed)
				require.NoError(t, s.List(ctx, "", func(key string, size int64) { listed[key] = size }))
				delete(listed, marker)
				require.Equal(t, map[string]int64{pack: 4, key(1): 40_000, key(2): 0}, listed)
			}

			for range 2 {
				require.NoError(t, w.leading().Delete(ctx, key(1)))
			}
			_, err := w.get(key(1), 0)
			require.ErrorIs(t, err, fs.ErrNotExist)
			require.Equal(t, masters > 1, w.enabled.Load(), "only copies raise the level")
			w.requireSettled()
		})
	}
}

// These items were written by the first release with copies, and must always be read.
func TestItems_StoredFormat(t *testing.T) {
	const name = "0000000000000002000000000000000a-c0ffee00-16390"
	state := registry.New()
	require.NoError(t, state.PutItems(
		registry.ItemChange{Kind: "file-copy", Key: "0123456789abcdef/packs/A.pack", Value: []byte(name)},
		registry.ItemChange{Kind: "file-copy-state", Key: "floor", Value: []byte("0000000000000002000000000000000b")},
		registry.ItemChange{Kind: "file-copy-state", Key: "whole", Value: []byte("1")}))

	c, _ := lookup(state.Items(), "0123456789abcdef/packs/A.pack")
	require.Equal(t, copyfile.Copy{Key: "0123456789abcdef/packs/A.pack", Name: name, Size: 16390}, c)
	require.Equal(t, copyfile.Order(2, 11), floorOf(state.Items()))
	require.True(t, isWhole(state.Items()))
}

func TestUpload_NeedsAMajority(t *testing.T) {
	inWorld(t, 3, func(w *world) {
		nodes := w.nodes()
		w.kill(nodes[1])
		w.put(10, 1)
		w.kill(nodes[2])
		err := w.tryPut(key(2), []byte("x"))
		require.ErrorContains(w.t, err, "fewer than 2 masters can store the file")
		require.True(w.t, files.IsFailure(err), "clients repeat it")
		require.Len(w.t, filesOn(nodes[0]), 1)
	})
}

func TestUpload_DoesNotWaitForAFrozenMaster(t *testing.T) {
	inWorld(t, 3, func(w *world) {
		w.network.Cut("m1", "m3")
		began := time.Now()
		for number := range 2 * MaxPushes {
			w.put(10, number)
		}
		require.Zero(w.t, time.Since(began))
		w.network.Heal("m1", "m3")
		w.requireSettled()
	})
}

type slowBody struct{ io.ReadCloser }

func (b slowBody) Read(p []byte) (int, error) {
	time.Sleep(files.Silence / 5)
	return b.ReadCloser.Read(p)
}

func TestUpload_MayTakeLongWhileItMoves(t *testing.T) {
	inWorld(t, 3, func(w *world) {
		w.setHooks(hooks{request: func(r *http.Request) (*http.Response, error) {
			if r.Method == http.MethodPut {
				r.Body = slowBody{r.Body}
			}
			return nil, nil
		}})
		began := time.Now()
		w.put(600_000, 1)
		require.Greater(w.t, time.Since(began), 2*files.Silence)
		w.requireSettled()
	})
}

// The master that has acknowledged is removed before the leader counts.
func TestUpload_CountsOnlyPresentVoters(t *testing.T) {
	inWorld(t, 3, func(w *world) {
		nodes := w.nodes()
		w.setHooks(hooks{request: func(r *http.Request) (*http.Response, error) {
			if r.Method != http.MethodPut {
				return nil, nil
			}
			if r.Host == nodes[1].Address {
				w.remove(nodes[1])
				return &http.Response{StatusCode: http.StatusOK, Body: http.NoBody}, nil
			}
			time.Sleep(500 * time.Millisecond)
			return nil, nil
		}})
		require.NoError(w.t, w.tryPut(key(1), []byte("x")))
		require.FileExists(w.t, w.pathOn(nodes[2], key(1)))
	})
}

func TestDamage_FirstReadSucceedsAndRepairs(t *testing.T) {
	inWorld(t, 3, func(w *world) {
		want, nodes := w.put(40*copyfile.BlockBytes, 1, 2, 3, 4), w.nodes()
		for i, n := range nodes { // no master has an intact copy
			w.damage(n, key(1), 18+i)
			w.damage(n, key(1), 18+(i+1)%3)
		}
		require.NoError(w.t, os.Truncate(w.pathOn(nodes[0], key(2)), 20_000))
		require.NoError(w.t, os.Remove(w.pathOn(nodes[0], key(3))))
		w.damage(nodes[0], key(4), 30)

		got, err := w.get(key(4), 30*copyfile.BlockBytes+9)
		require.NoError(w.t, err)
		require.True(w.t, bytes.Equal(want[key(4)][30*copyfile.BlockBytes+9:], got), "also at an offset")
		w.requireFiles(want)

		w.requireSettled()
		w.kill(nodes[1])
		w.kill(nodes[2])
		w.requireFiles(want)
	})
}

func TestDamage_LastCopyStays(t *testing.T) {
	inWorld(t, 3, func(w *world) {
		t := w.t
		want, nodes := w.put(3*copyfile.BlockBytes, 1), w.nodes()
		for _, n := range nodes {
			w.damage(n, key(1), 1)
		}
		w.kill(nodes[2])
		_, err := w.get(key(1), 0)
		require.Error(t, err)
		require.NotErrorIs(t, err, fs.ErrNotExist, "the master that is down may have it")

		w.start(nodes[2])
		time.Sleep(skipSilentFor)
		got, err := w.get(key(1), 0)
		require.ErrorIs(t, err, fs.ErrNotExist)
		require.Len(t, got, copyfile.BlockBytes)
		time.Sleep(time.Hour)
		require.Equal(t, []string{"files-lost"}, nodes[0].problems())
		for _, n := range nodes {
			require.FileExists(t, w.pathOn(n, key(1)))
		}

		_, err = w.leading().Size(t.Context(), key(1))
		require.ErrorIs(t, err, fs.ErrNotExist, "so that an upload is not skipped")
		w.put(3*copyfile.BlockBytes, 1)
		w.requireFiles(want)
		w.requireSettled()
	})
}

func TestLost_ReturnsByHandOrIsGivenUp(t *testing.T) {
	inWorld(t, 3, func(w *world) {
		t := w.t
		want, nodes := w.put(10, 1, 2), w.nodes()
		saved, err := os.ReadFile(w.pathOn(nodes[0], key(1)))
		require.NoError(t, err)
		for _, n := range nodes {
			require.NoError(t, os.RemoveAll(filepath.Join(n.dir, copyfile.Dir)))
		}
		time.Sleep(time.Minute)
		require.Equal(t, []string{"files-lost"}, nodes[0].problems())
		require.True(t, nodes[1].isFilled())

		require.NoError(t, os.WriteFile(w.pathOn(nodes[1], key(1)), saved, 0o600))
		require.NoError(t, w.leading().Prepare(t.Context(), true))
		delete(want, key(2))
		require.Equal(t, 1, Count(w.table()))
		time.Sleep(time.Minute)
		w.requireSettled()
		w.requireFiles(want)
	})
}

// The survivor of a lost quorum has the log's entry for a rewritten pack, but only the old pack.
func TestPack_OldCopyStaysUntilItsSuccessorArrives(t *testing.T) {
	inWorld(t, 3, func(w *world) {
		nodes := w.nodes()
		require.NoError(w.t, w.tryPut(pack, []byte("kept, deleted")))
		synctest.Wait()
		w.setHooks(hooks{request: func(r *http.Request) (*http.Response, error) {
			if r.Method == http.MethodGet || r.Host == nodes[2].Address {
				return nil, errors.New("dropped")
			}
			return nil, nil
		}})
		require.NoError(w.t, w.tryPut(pack, []byte("kept")))
		time.Sleep(time.Minute)
		require.Equal(w.t, []string{"files-copies-blocked"}, nodes[2].problems())

		w.remove(nodes[0])
		w.remove(nodes[1])
		w.elect(nodes[2])
		w.requireFiles(map[string][]byte{pack: []byte("kept, deleted")})
		w.requireSettled()
	})
}

func TestFloor_RestsAfterARestore(t *testing.T) {
	inWorld(t, 3, func(w *world) {
		setRecord := func(paused string) {
			record := registry.ItemChange{Kind: items.FilesKind, Version: registry.AnyVersion, Value: []byte(`{"reign":1,"paused":` + paused + `}`)}
			require.NoError(w.t, w.leading().change(record))
		}
		setRecord("true")
		w.put(10, 1)
		require.NoError(w.t, w.leading().Delete(w.t.Context(), key(1))) // as if the snapshot were older
		time.Sleep(time.Hour)
		require.Len(w.t, filesOn(w.nodes()[0]), 1)

		setRecord("false")
		w.requireSettled()
	})
}

func TestLimits_Disks(t *testing.T) {
	inWorld(t, 3, func(w *world) {
		t, nodes := w.t, w.nodes()
		require.NoError(t, w.tryPut(pack, content(0, 2000)))
		synctest.Wait()
		nodes[2].free.Store(logReserve + 1000)
		want := w.put(200_000, 1)
		time.Sleep(roomsEvery + time.Second)
		require.Len(t, filesOn(nodes[2]), 1)
		require.Equal(t, []string{"files-copies-blocked"}, nodes[2].problems())
		require.True(t, nodes[2].isFilled(), "it waits only for copies that fit")
		require.EqualValues(t, diskBytes-logReserve, w.leading().Room())

		nodes[1].free.Store(logReserve)
		for _, size := range []int{2000, 5 << 20} {
			err := w.tryPut(key(2), content(2, size))
			require.Equal(t, http.StatusInsufficientStorage, files.StatusOf(err), "%v", err)
			require.ErrorContains(t, err, "meros files collect")
		}
		time.Sleep(roomsEvery)
		require.EqualValues(t, 1000, w.leading().Room())

		w.elect(nodes[2])
		w.requireFiles(want) // from another master
		require.NoError(t, w.tryPut(pack, content(0, 1500)), "a pack can shrink on full disks")

		nodes[1].free.Store(diskBytes)
		nodes[2].free.Store(diskBytes)
		w.requireSettled()
	})
}

func TestLimits_AFullLeaderNamesItsSuccessor(t *testing.T) {
	inWorld(t, 3, func(w *world) {
		t, nodes := w.t, w.nodes()
		nodes[0].free.Store(logReserve)
		nodes[1].free.Store(logReserve + 3000)
		time.Sleep(roomsEvery + time.Second)
		err := w.tryPut(key(1), content(1, 2000))
		require.Equal(t, http.StatusInsufficientStorage, files.StatusOf(err))
		require.ErrorContains(t, err, "meros members --transfer "+nodes[2].Address)
		require.NotContains(t, w.tryPut(key(1), content(1, 4000)).Error(), "--transfer", "a majority lacks room for it")

		w.elect(nodes[2])
		w.put(2000, 1)
	})
}

func TestLimits_WritesUnderWayCount(t *testing.T) {
	inWorld(t, 3, func(w *world) {
		w.nodes()[0].free.Store(logReserve + 3000)
		w.setHooks(hooks{step: func(string) { time.Sleep(time.Second) }})
		results := make(chan error, 2)
		for number := range 2 {
			go func() { results <- w.tryPut(key(number), content(number, 2000)) }()
		}
		require.Equal(w.t, http.StatusInsufficientStorage, files.StatusOf(<-results))
		require.NoError(w.t, <-results)
	})
}

func TestLimits_Objects(t *testing.T) {
	inWorld(t, 3, func(w *world) {
		w.put(1, 1, 2, 2)
		err := w.tryPut(key(3), nil)
		require.Equal(w.t, http.StatusInsufficientStorage, files.StatusOf(err))
		require.ErrorContains(w.t, err, "at most 2 files and packs")
	}, func(w *world) { w.maxObjects = 2 })
}

func TestHandler_RefusesBadRequests(t *testing.T) {
	inWorld(t, 3, func(w *world) {
		w.put(10, 1)
		nodes := w.nodes()
		k, file := nodes[0].keeper, strings.ReplaceAll(filepath.Base(w.pathOn(nodes[1], key(1))), "%", "%25")
		status := func(method, target, host, proof string) int {
			r, err := http.NewRequest(method, "http://"+nodes[1].Address+Path+target, nil)
			require.NoError(w.t, err)
			r.Host = host
			r.Header.Set(proofHeader, proof)
			answer, err := k.env.Transport.RoundTrip(r)
			require.NoError(w.t, err)
			defer answer.Body.Close()
			return answer.StatusCode
		}
		host, proof := nodes[1].Address, k.identify().proof

		require.Equal(w.t, 200, status("GET", "copy?offset=0&file="+file, host, proof))
		require.Equal(w.t, 403, status("GET", "copy?offset=0&file="+file, host, ""))
		require.Equal(w.t, 403, status("GET", "inventory", host, "wrong"))
		require.Equal(w.t, 421, status("PUT", "copy?file="+file, nodes[2].Address, proof))
		require.Equal(w.t, 400, status("GET", "copy?offset=11&file="+file, host, proof))
		require.Equal(w.t, 400, status("GET", "copy?offset=0&file=..", host, proof))
		require.Equal(w.t, 400, status("DELETE", "plain?key=../x", host, proof))
	})
}
