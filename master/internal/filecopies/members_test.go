package filecopies

import (
	"errors"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/api/fileserver"
	"github.com/meros-project/meros/internal/proto/files"
	"github.com/meros-project/meros/master/filestore"
)

// slowReads delays each read of another master's file.
func (w *world) slowReads(delay time.Duration) {
	w.setHooks(hooks{request: func(r *http.Request) (*http.Response, error) {
		if r.Method == http.MethodGet && r.URL.RawQuery != "" {
			time.Sleep(delay)
		}
		return nil, nil
	}})
}

func TestReady_WaitsForCopiesButNotForUploads(t *testing.T) {
	inWorld(t, 3, func(w *world) {
		w.put(10, 1, 2)
		w.slowReads(5 * time.Second)
		fresh := w.replace(w.nodes()[2])
		require.False(w.t, fresh.isFilled())
		synctest.Wait()
		require.Equal(w.t, []string{"files-copies-lacking"}, fresh.problems())

		w.withhold(fresh)
		w.setLagging(fresh, false)
		w.put(10, 3)
		time.Sleep(5500 * time.Millisecond)
		require.Len(w.t, filesOn(fresh), 2)
		require.True(w.t, fresh.isFilled())
	})
}

func TestReady_NeverWaitsForEver(t *testing.T) {
	inWorld(t, 3, func(w *world) {
		nodes := w.nodes()
		w.withhold(nodes[0])
		w.elect(nodes[1])
		want := w.put(10, 1)
		w.kill(nodes[2]) // its last holder
		fresh := w.replace(nodes[1])
		w.elect(nodes[0])
		require.GreaterOrEqual(w.t, w.awaitFilled(fresh), giveUpAfter)
		require.Equal(w.t, []string{"files-copies-blocked"}, fresh.problems())

		w.start(nodes[2])
		w.requireSettled()
		w.requireFiles(want)
	})
}

func TestReady_NoticesCopiesThatVanish(t *testing.T) {
	numbers := make([]int, 200)
	for i := range numbers {
		numbers[i] = i
	}
	for name, tc := range map[string]struct {
		spoil  func(path string) error
		within time.Duration
	}{
		"all":            {func(path string) error { return os.RemoveAll(filepath.Dir(path)) }, passEvery},
		"one":            {os.Remove, 10 * time.Second},
		"the end of one": {func(path string) error { return os.Truncate(path, 5) }, 10 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, 3, func(w *world) {
				w.put(10, numbers...)
				follower := w.nodes()[2]
				w.awaitFilled(follower)
				w.setHooks(hooks{request: func(*http.Request) (*http.Response, error) { return nil, errors.New("dropped") }})
				require.NoError(w.t, tc.spoil(w.pathOn(follower, key(1))))
				time.Sleep(tc.within)
				synctest.Wait()
				require.False(w.t, follower.isFilled())
				require.Equal(w.t, []string{"files-copies-lacking"}, follower.problems())

				w.setHooks(hooks{})
				w.awaitFilled(follower)
				require.Empty(w.t, follower.problems(), "a master that has refilled lists nothing")
				w.requireSettled()
			})
		})
	}
}

func TestGrowth_NewMastersWaitForTheConversion(t *testing.T) {
	for leader := range 2 {
		inWorld(t, 1, func(w *world) {
			t := w.t
			want := w.put(10, 1, 2, 3)
			first := w.nodes()[0]
			w.setHooks(hooks{step: func(string) { time.Sleep(20 * time.Second) }})
			w.add()
			last := w.add()
			w.elect(w.nodes()[leader])
			if leader > 0 {
				_, err := w.leading().Size(t.Context(), marker)
				require.ErrorIs(t, err, fs.ErrNotExist, "so jobs wait")
				require.ErrorContains(t, w.tryPut(marker, []byte("1")), "still being copied")
			}
			time.Sleep(2 * time.Second)
			require.Equal(t, []string{"files-single-copy"}, w.nodes()[leader].problems())
			require.ErrorContains(t, w.leading().GuardRemoval(t.Context(), first.ID, nil), "have not been copied")

			w.setHooks(hooks{step: func(string) { time.Sleep(4 * time.Second) }})
			w.awaitFilled(last)
			require.Len(t, filesOn(last), 3)
			w.setHooks(hooks{})
			w.requireSettled()
			require.NoFileExists(t, filepath.Join(first.dir, key(1)))
			w.requireFiles(want)
		})
	}
}

func TestGrowth_WithoutFilesKeepsTheLevel(t *testing.T) {
	inWorld(t, 1, func(w *world) {
		archived := cluster + "/" + ArchiveDir + "1-s1/index"
		require.NoError(w.t, w.tryPut(archived, []byte("history")))
		w.add()
		w.awaitFilled(w.add())
		require.True(w.t, isWhole(w.table()))
		require.False(w.t, w.enabled.Load())

		w.put(10, 1)
		time.Sleep(convertEvery)
		w.requireSettled()
		w.elect(w.nodes()[1])
		w.requireFiles(map[string][]byte{archived: []byte("history")})
	})
}

func TestGrowth_DuringAnUpload(t *testing.T) {
	inWorld(t, 1, func(w *world) {
		first := w.nodes()[0]
		w.setHooks(hooks{step: func(string) {
			w.setHooks(hooks{})
			w.add()
			w.awaitFilled(w.add())
		}})
		want := w.put(10, 1)
		w.replace(first)
		w.elect(w.nodes()[0])
		w.requireFiles(want)
	})
}

func TestGrowth_AfterShrinkingWithoutFiles(t *testing.T) {
	inWorld(t, 3, func(w *world) {
		nodes := w.nodes()
		w.remove(nodes[1])
		w.remove(nodes[2])
		want := w.put(10, 1)
		require.False(w.t, w.enabled.Load())

		w.add()
		w.awaitFilled(w.add())
		w.replace(nodes[0])
		w.elect(w.nodes()[0])
		w.requireFiles(want)
	})
}

func TestGrowth_OntoFullDisks(t *testing.T) {
	inWorld(t, 1, func(w *world) {
		want := w.put(5000, 1)
		w.put(10, 2)
		second, third := w.add(), w.add()
		second.free.Store(logReserve + 1000)
		third.free.Store(logReserve + 1000)
		w.awaitFilled(third)
		require.Len(w.t, filesOn(third), 1, "the file that fits")
		require.Contains(w.t, w.nodes()[0].keeper.Problems()[0].Message, "has 1 files on only one master, and cannot copy them")
		w.requireFiles(want)

		second.free.Store(diskBytes)
		third.free.Store(diskBytes)
		w.requireSettled()
		require.True(w.t, isWhole(w.table()))
	})
}

func TestRemoval(t *testing.T) {
	inWorld(t, 3, func(w *world) {
		t, nodes := w.t, w.nodes()
		tryRemoval := func(n *node) error { return w.leading().GuardRemoval(t.Context(), n.ID, func() error { return nil }) }
		w.put(10, 1)
		require.NoError(t, tryRemoval(nodes[0]))

		w.withhold(nodes[2])
		w.put(10, 2)
		require.ErrorContains(t, tryRemoval(nodes[0]), "has 1 files that would be left on less than a majority")
		require.ErrorContains(t, tryRemoval(nodes[1]), "master "+nodes[1].Address+" has", "not the leader, which answers")
		require.NoError(t, tryRemoval(nodes[2]), "it has nothing that the others lack")
		w.kill(nodes[1])
		require.NoError(t, tryRemoval(nodes[1]), "a dead master")

		w.start(nodes[1])
		w.setLagging(nodes[2], false)
		require.NoError(t, tryRemoval(nodes[1]), "it waits a moment for the repair")
	})
}

// No periodic check has run yet when the removal is asked for.
func TestRemoval_ChecksTheDisksAfresh(t *testing.T) {
	inWorld(t, 3, func(w *world) {
		w.put(10, 1, 2)
		nodes := w.nodes()
		require.NoError(w.t, os.Remove(w.pathOn(nodes[2], key(1))))
		require.NoError(w.t, os.Truncate(w.pathOn(nodes[2], key(2)), 5))
		names, err := nodes[2].keeper.inventory()
		require.NoError(w.t, err)
		require.Empty(w.t, names)
	})
}

// An upload that only the leaving master has acknowledged must not be committed during its removal.
func TestRemoval_HoldsCommitsBack(t *testing.T) {
	inWorld(t, 3, func(w *world) {
		nodes, uploaded := w.nodes(), make(chan error, 1)
		w.withhold(nodes[2])
		require.NoError(w.t, w.leading().GuardRemoval(w.t.Context(), nodes[1].ID, func() error {
			go func() { uploaded <- w.tryPut(key(1), []byte("x")) }()
			time.Sleep(time.Second)
			w.remove(nodes[1])
			return nil
		}))
		require.ErrorContains(w.t, <-uploaded, "fewer than 2 masters")
	})
}

// useShared restarts all masters with another store.
func (w *world) useShared(store filestore.Store) {
	w.shared = store
	for _, n := range w.nodes() {
		w.restart(n)
	}
	w.elect(w.nodes()[0])
}

// upload stores a file under its digest, which a move checks, and returns its key.
func (w *world) upload(data string) string {
	key := cluster + "/0123456789abcdef/" + files.HashBytes(files.KindFile, []byte(data)).Digest
	require.NoError(w.t, w.tryPut(key, []byte(data)))
	synctest.Wait()
	return key
}

// stallConversion grows one master to three, of which only the first has room for the returned file.
func (w *world) stallConversion() (plain string) {
	w.upload("converted")
	plain = w.upload(strings.Repeat("x", 5000))
	for range 2 {
		w.add().free.Store(logReserve + 1000)
	}
	w.awaitFilled(w.nodes()[2])
	return plain
}

func TestGrowth_FilesThatWereGivenUpReturn(t *testing.T) {
	inWorld(t, 1, func(w *world) {
		t, ctx := w.t, w.t.Context()
		plain := w.stallConversion()
		nodes := w.nodes()
		w.kill(nodes[0])
		w.elect(nodes[1])
		require.NoError(t, w.leading().Prepare(ctx, true))
		time.Sleep(5 * time.Second)
		require.Empty(t, nodes[1].problems())

		w.start(nodes[0])
		time.Sleep(2 * passEvery)
		assert.Equal(t, []string{"files-single-copy"}, nodes[1].problems())
		refusal := w.leading().GuardRemoval(ctx, nodes[0].ID, nil)
		require.ErrorContains(t, refusal, "keep this master running")

		nodes[1].free.Store(diskBytes)
		nodes[2].free.Store(diskBytes)
		w.requireSettled()
		w.kill(nodes[0])
		w.requireFiles(map[string][]byte{plain: []byte(strings.Repeat("x", 5000))})
	})
}

func TestMove_WaitsForUnconvertedFiles(t *testing.T) {
	for leader := range 2 {
		inWorld(t, 1, func(w *world) {
			t, ctx := w.t, w.t.Context()
			plain := w.stallConversion()
			nodes, bucket := w.nodes(), filestore.Dir(filepath.Join(w.root, "bucket"))
			w.useShared(bucket)
			w.elect(nodes[leader])
			_, err := fileserver.Move(ctx, filestore.Dir(nodes[2].dir), bucket, nil)
			require.NoError(t, err)
			time.Sleep(time.Minute)
			require.ErrorContains(t, w.leading().Prepare(ctx, false), "on master "+nodes[0].Address)
			require.ErrorContains(t, w.leading().GuardRemoval(ctx, nodes[0].ID, func() error { return nil }), "have not been copied")

			w.kill(nodes[0])
			w.elect(nodes[1])
			require.ErrorContains(t, w.leading().Prepare(ctx, false), "another master may have the files")

			w.start(nodes[0])
			_, err = fileserver.Move(ctx, filestore.Dir(nodes[0].dir), bucket, nil)
			require.NoError(t, err)
			require.NoError(t, w.leading().Prepare(ctx, false))
			require.FileExists(t, filepath.Join(string(bucket), plain))
			w.requireSettled()
		})
	}
}

func TestMove_UnconvertedFilesCanBeGivenUp(t *testing.T) {
	inWorld(t, 1, func(w *world) {
		t, ctx := w.t, w.t.Context()
		w.stallConversion()
		bucket := filestore.Dir(filepath.Join(w.root, "bucket"))
		w.useShared(bucket)
		_, err := fileserver.Move(ctx, filestore.Dir(w.nodes()[2].dir), bucket, nil)
		require.NoError(t, err)
		require.NoError(t, w.leading().Prepare(ctx, true))

		w.elect(w.nodes()[1])
		require.NoError(t, w.leading().Prepare(ctx, false), "the next leader does not ask again")
	})
}

// The shared directory is a master's own under another name, so the marker there is the move's.
func TestMove_IntoTheDirectoryOfAMaster(t *testing.T) {
	inWorld(t, 3, func(w *world) {
		t, ctx, nodes := w.t, w.t.Context(), w.nodes()
		w.upload("file")
		link := filepath.Join(w.root, "link")
		w.useShared(filestore.Dir(link))
		require.NoError(t, os.Symlink(nodes[0].dir, link))
		_, err := fileserver.Move(ctx, filestore.Dir(nodes[1].dir), w.shared, nil)
		require.NoError(t, err)

		w.kill(nodes[2]) // a whole store has no plain files that it could hold
		require.NoError(t, w.leading().Prepare(ctx, false))
	})
}

func TestMove_FreesEveryMaster(t *testing.T) {
	inWorld(t, 3, func(w *world) {
		t, ctx, nodes := w.t, w.t.Context(), w.nodes()
		early := w.upload("early")
		require.NoError(t, w.tryPut(cluster+"/"+ArchiveDir+"1-s1/index", []byte("history")))
		w.withhold(nodes[2])
		late := w.upload("late")
		bucket := filestore.Dir(filepath.Join(w.root, "bucket"))

		// The first move comes from a master that lacks a file, and before the restart.
		moved, err := fileserver.Move(ctx, filestore.Dir(nodes[2].dir), bucket, nil)
		require.NoError(t, err)
		require.Equal(t, 1, moved.Files)
		w.requireFiles(map[string][]byte{early: []byte("early")})
		w.useShared(bucket)
		require.ErrorContains(t, w.leading().Prepare(ctx, false), "1 files have not been moved")

		_, err = fileserver.Move(ctx, filestore.Dir(nodes[1].dir), bucket, nil)
		require.NoError(t, err)
		require.NoError(t, w.leading().Prepare(ctx, false))
		w.setLagging(nodes[2], false)
		w.requireSettled()
		require.Empty(t, filesOn(nodes[0]))
		require.False(t, isWhole(w.table()))
		for key, want := range map[string]string{early: "early", late: "late"} {
			got, err := os.ReadFile(filepath.Join(string(bucket), key))
			require.NoError(t, err)
			require.Equal(t, want, string(got))
		}
	})
}

func TestMove_NothingIsRemovedWithoutOne(t *testing.T) {
	inWorld(t, 3, func(w *world) {
		want := w.put(10, 1)
		w.useShared(filestore.Dir(filepath.Join(w.root, "bucket")))
		require.NoError(w.t, w.leading().Prepare(w.t.Context(), true))
		time.Sleep(time.Hour)
		w.useShared(nil)
		w.requireFiles(want)
	})
}
