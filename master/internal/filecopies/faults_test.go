package filecopies

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"maps"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/internal/storage/copyfile"
)

var seeds = flag.Int("seeds", 12, "how many histories of random faults to try")

// killAt kills a master at the step with that number among those whose name has the prefix. It returns
// a function that names that step.
func (w *world) killAt(prefix string, number int32, victim *node) (stop func() (step string)) {
	var steps atomic.Int32
	var reached atomic.Pointer[string]
	w.setHooks(hooks{step: func(name string) {
		if strings.HasPrefix(name, prefix) && steps.Add(1) == number {
			w.kill(victim)
			reached.Store(&name)
		}
	}})
	return func() string {
		synctest.Wait()
		w.setHooks(hooks{})
		if name := reached.Load(); name != nil {
			return *name
		}
		return ""
	}
}

// Whoever dies at whichever step, with or without its disk: a confirmed file stays, another is whole or
// absent, and nothing is left over.
func TestUpload_KillBetweenEachTwoSteps(t *testing.T) {
	t.Parallel()
	try := func(victim int, losesDisk bool, kind string, number int32) (reached bool) {
		inWorld(t, 3, func(w *world) {
			nodes, confirmed := w.nodes(), w.put(100, 1)
			data := content(2, 600_000)
			stop := w.killAt(kind, number, nodes[victim])
			err := w.tryPut(key(2), data)
			step := stop()
			reached = step != ""
			if err == nil {
				confirmed[key(2)] = data
			}
			require.True(w.t, err == nil || victim == 0, "one master down must not fail an upload: %v", err)

			w.elect(nodes[2])
			w.requireFiles(confirmed)
			if got, err := w.get(key(2), 0); !errors.Is(err, fs.ErrNotExist) {
				require.True(w.t, bytes.Equal(data, got), "%s: %v", step, err)
			}
			if losesDisk {
				w.replace(nodes[victim])
			} else {
				w.restart(nodes[victim])
			}
			require.NoError(w.t, w.checkSettled(), step)
		})
		return reached
	}

	// Each kind is counted by itself, because the copies travel side by side, in any order.
	kinds := []string{"after the level", "amid the content", "before PUT", "after PUT", "before the commit", "after the commit"}
	for _, victim := range []int{0, 1} {
		for _, losesDisk := range []bool{false, true} {
			for _, kind := range kinds {
				number := int32(1)
				for try(victim, losesDisk, kind, number) {
					number++
				}
				require.Greater(t, number, int32(1), "no upload has reached %q", kind)
			}
		}
	}
}

func TestConversion_KillBetweenEachTwoSteps(t *testing.T) {
	t.Parallel()
	for _, leader := range []int{0, 1} {
		for victim := range 3 {
			for number, done := int32(1), false; !done; number++ {
				inWorld(t, 1, func(w *world) {
					confirmed := w.put(40_000, 1, 2)
					w.add()
					w.add()
					nodes := w.nodes()
					w.elect(nodes[leader])
					stop := w.killAt("", number, nodes[victim])
					time.Sleep(3 * time.Second)
					done = stop() == ""

					// A store that says that it is whole has all files.
					w.elect(nodes[(victim+1)%3])
					if _, err := w.leading().Size(w.t.Context(), marker); err == nil {
						w.requireFiles(confirmed)
					}
					w.restart(nodes[victim])
					w.requireSettled()
					w.replace(nodes[0])
					w.elect(nodes[2])
					w.requireFiles(confirmed)
				})
			}
		}
	}
}

// A plant is a bug that the random faults must find.
type plant struct {
	hooks
	readyAtOnce bool
}

// A history is one seed's uploads, deletions and faults. At most one master is down, and a disk is lost
// only after the last replacement is ready, as the manual demands.
type history struct {
	*world
	plant   plant
	uploads sync.WaitGroup
	down    *node
	number  int

	mu        sync.Mutex
	random    *rand.Rand
	confirmed map[string][]byte
	deleted   []string
}

func (h *history) intN(n int) int {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.random.IntN(n)
}

func (h *history) pause(most time.Duration) { time.Sleep(time.Duration(h.intN(int(most)))) }

func (h *history) files() map[string][]byte {
	h.mu.Lock()
	defer h.mu.Unlock()
	return maps.Clone(h.confirmed)
}

func (h *history) anyRunning() *node {
	running := slices.DeleteFunc(h.nodes(), func(n *node) bool { return n == h.down })
	return running[h.intN(len(running))]
}

func (h *history) electIfNone() {
	if h.leading().term.Context.Err() != nil {
		h.elect(h.anyRunning())
	}
}

func (h *history) revive() {
	if h.down != nil {
		h.start(h.down)
		h.down = nil
	}
}

func (h *history) upload() {
	h.number++
	key, data := key(h.number), content(h.number, []int{0, 2000, 70_000}[h.intN(3)])
	h.uploads.Go(func() {
		if h.tryPut(key, data) == nil {
			h.mu.Lock()
			defer h.mu.Unlock()
			h.confirmed[key] = data
		}
	})
}

func (h *history) deleteOne() {
	keys := slices.Sorted(maps.Keys(h.files()))
	if len(keys) == 0 {
		return
	}
	key := keys[h.intN(len(keys))]
	require.NoError(h.t, h.leading().Delete(h.t.Context(), key))
	h.mu.Lock()
	defer h.mu.Unlock()
	delete(h.confirmed, key)
	h.deleted = append(h.deleted, key)
}

// loseDisks replaces up to three masters in a row.
func (h *history) loseDisks() {
	h.revive()
	for range 1 + h.intN(3) {
		fresh := h.replace(h.anyRunning())
		h.electIfNone()
		h.uploads.Wait() // one that the lost master has acknowledged is committed by now, or has failed
		if !h.plant.readyAtOnce {
			h.awaitFilled(fresh)
		}
	}
}

func (h *history) act() {
	switch choice := h.intN(20); {
	case choice < 9:
		h.upload()
	case choice < 11:
		h.deleteOne()
	case choice < 13:
		h.elect(h.anyRunning())
	case choice < 15:
		h.setLagging(h.anyRunning(), h.intN(3) > 0)
	case choice < 17:
		h.revive()
		h.down = h.anyRunning()
		h.kill(h.down)
		h.electIfNone()
	case choice < 18:
		h.revive()
	default:
		h.loseDisks()
	}
}

// check waits for a master that has just been skipped as silent, as a client's retry would.
func (h *history) check() error {
	want := h.files()
	if h.checkFiles(want) != nil {
		time.Sleep(skipSilentFor)
		if err := h.checkFiles(want); err != nil {
			return err
		}
	}
	for _, key := range h.deleted {
		if _, err := h.get(key, 0); !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("%s is back: %v", key, err)
		}
	}
	return nil
}

func (h *history) run() error {
	faults := h.plant.hooks
	faults.step = func(string) { h.pause(time.Second) }
	faults.request = func(r *http.Request) (*http.Response, error) {
		switch {
		case r.Method == http.MethodPut && h.intN(4) == 0:
			return nil, errors.New("dropped")
		case h.plant.request != nil:
			return h.plant.request(r)
		}
		return nil, nil
	}
	h.setHooks(faults)
	defer h.uploads.Wait()

	for range 60 {
		h.act()
		h.pause(2 * time.Second)
		if err := h.check(); err != nil {
			return err
		}
	}

	h.revive()
	h.uploads.Wait()
	for _, n := range h.nodes() {
		h.setLagging(n, false)
	}
	return errors.Join(h.checkSettled(), h.check())
}

func runHistory(t *testing.T, seed int, p plant) (confirmed int, err error) {
	inWorld(t, 3, func(w *world) {
		h := &history{world: w, plant: p, random: rand.New(rand.NewPCG(uint64(seed), 0)), confirmed: map[string][]byte{}}
		err = h.run()
		confirmed = len(h.confirmed) + len(h.deleted)
	})
	return confirmed, err
}

func TestRandomFaults_KeepConfirmedFiles(t *testing.T) {
	t.Parallel()
	total := 0
	for seed := range *seeds {
		confirmed, err := runHistory(t, seed, plant{})
		require.NoError(t, err, "seed %d", seed)
		total += confirmed
	}
	require.Greater(t, total, 5**seeds, "too few uploads have succeeded to prove anything")
}

func TestRandomFaults_FindPlantedBugs(t *testing.T) {
	t.Parallel()
	for name, p := range map[string]plant{
		"ready without the copies": {readyAtOnce: true},
		"acknowledged before it is stored": {hooks: hooks{request: func(r *http.Request) (*http.Response, error) {
			if r.Method == http.MethodPut {
				return &http.Response{StatusCode: http.StatusOK, Body: http.NoBody}, nil
			}
			return nil, nil
		}}},
		"the leader is a majority": {hooks: hooks{members: func(members []election.Member) []election.Member {
			for i := range members {
				members[i].Voter = members[i].Leader
			}
			return members
		}}},
		"the floor passes uploads": {hooks: hooks{change: func(changes []registry.ItemChange) {
			if changes[0].Key == floorKey {
				changes[0].Value = []byte(strings.Repeat("f", len(copyfile.Order(0, 0))))
			}
		}}},
	} {
		found := false
		for seed := 0; seed < 100 && !found; seed++ {
			_, err := runHistory(t, seed, p)
			if found = err != nil; found {
				t.Logf("%s: seed %d: %.150v", name, seed, err)
			}
		}
		require.True(t, found, name)
	}
}
