package slave

import (
	"bytes"
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/base/retry"
	"github.com/meros-project/meros/internal/core/slavecore"
	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/offer/resource"
	"github.com/meros-project/meros/slave/internal/volumes"
	"github.com/meros-project/meros/slave/internal/workdir"
)

// A trashCase is a job on a disk with a trash and one ended sandbox, its scratch. Sizes are in MiB.
// The disk's minimum is 256, and the trash gives way below 512.
type trashCase struct {
	free, scratch int64
	trash         []int64       // oldest first
	deletion      time.Duration // how long the trash waits for the sandbox to be deleted

	noInodes, beingRead    bool
	deepSandbox, deepEntry bool // too deeply nested to be measured

	asks   int64
	writes []int64       // one every 10 ms; each must fit
	wait   time.Duration // after the last write

	wantTrash   []int64
	wantSandbox bool
}

// Add a row for every case that changes a rule about the trash and free space.
func TestTrash_GivesWayOnlyWhenItMust(t *testing.T) {
	t.Parallel()
	const soon, late, never = 900 * time.Millisecond, 1500 * time.Millisecond, time.Hour
	mib := func(sizes ...int64) []int64 { return sizes }
	steadily := func(total int) []int64 { return slices.Repeat(mib(10), total/10) }

	cases := map[string]trashCase{
		"Launch/SandboxSuffices":        {free: 940, scratch: 50, trash: mib(2000), asks: 980, writes: mib(10), wantTrash: mib(2000)},
		"Launch/BothAreNeeded":          {free: 940, scratch: 50, trash: mib(2000), asks: 2980, wantTrash: mib(2000)},
		"Launch/UsesLessThanItAsks":     {free: 940, scratch: 900, trash: mib(2000), asks: 2500, writes: mib(1200), wait: late, wantTrash: mib(2000)},
		"Launch/SparesLogs":             {free: 940, scratch: 10, trash: mib(2000), asks: 2500, wantTrash: mib(2000), wantSandbox: true},
		"Launch/SparesUnmeasurableLogs": {free: 940, scratch: 10, deepSandbox: true, trash: mib(2000), asks: 2500, wantTrash: mib(2000), wantSandbox: true},
		"Launch/LacksInodes":            {free: 940, scratch: 10, noInodes: true, deletion: never, trash: mib(2000), asks: 2500, wantTrash: mib(2000)},

		"Writer/SandboxGoesFirst":    {free: 940, scratch: 900, trash: mib(500), writes: steadily(1200), wait: late, wantTrash: mib(500)},
		"Writer/LogsCannotHelp":      {free: 940, scratch: 10, deletion: never, trash: mib(2000), writes: steadily(2000), wantSandbox: true},
		"Writer/OutrunsTheDeletion":  {free: 940, scratch: 900, deletion: never, trash: mib(600, 500), writes: steadily(1200), wantTrash: mib(500), wantSandbox: true},
		"Writer/Preallocates":        {free: 940, scratch: 1500, deletion: soon, trash: mib(500), writes: mib(790), wait: late, wantTrash: mib(500)},
		"Writer/PreallocatesAndLogs": {free: 940, scratch: 1500, deletion: soon, trash: mib(500), writes: append(mib(790), slices.Repeat(mib(1, 0, 0, 0), 20)...), wait: late, wantTrash: mib(500)},

		"Low/WaitsAboveTheMinimum": {free: 300, scratch: 900, deletion: never, trash: mib(500), wait: 5 * late, wantTrash: mib(500), wantSandbox: true},
		"Low/WaitsForASecond":      {free: 250, scratch: 900, deletion: never, trash: mib(10, 20), wait: soon, wantTrash: mib(10, 20), wantSandbox: true},
		"Low/ThenRestoresMinimum":  {free: 250, scratch: 900, deletion: never, trash: mib(10, 20), wait: late, wantTrash: mib(20), wantSandbox: true},

		"Exhausted/SkipsTheWait":      {free: 2, scratch: 900, deletion: never, trash: mib(300, 400), wait: soon, wantTrash: mib(400), wantSandbox: true},
		"Exhausted/SmallIsOldest":     {scratch: 900, deletion: never, trash: mib(10, 400), wait: soon, wantTrash: mib(10, 400), wantSandbox: true},
		"Exhausted/EntryIsBeingRead":  {scratch: 900, deletion: never, trash: mib(400), beingRead: true, wait: soon, wantTrash: mib(400), wantSandbox: true},
		"Exhausted/UnmeasurableEntry": {scratch: 900, deletion: never, trash: mib(10), deepEntry: true, wait: soon, wantTrash: mib(10), wantSandbox: true},
		"Exhausted/LacksInodes":       {scratch: 900, deletion: never, trash: mib(400), noInodes: true, wait: soon, wantTrash: mib(400), wantSandbox: true},
	}

	block := filepath.Join(t.TempDir(), "block")
	require.NoError(t, os.WriteFile(block, bytes.Repeat([]byte("x"), blockMiB<<20), 0o600))
	for name, c := range cases {
		t.Run(name, func(t *testing.T) {
			d := &trashDisk{trashCase: c, stillLife: newStillLife(t), block: block}
			synctest.Test(t, d.play)
		})
	}
}

const blockMiB = 10

// A trashDisk plays a trashCase. Its files are hard links to one block, so they take no room.
type trashDisk struct {
	trashCase
	*stillLife
	block      string
	sandboxDir string
	written    atomic.Int64
}

func (d *trashDisk) play(t *testing.T) {
	d.wire()
	defer d.fileStore.Stop()
	d.sandboxDir = d.sandbox("s-1/frameworks/f-1/tasks/ended", time.Minute)
	d.fill(t, d.sandboxDir, d.scratch, d.deepSandbox)
	d.fillTrash(t)

	if d.asks > 0 {
		d.makeRoomToLaunch(t.Context(), &isolation.Spec{Container: "c", Resources: resource.Must(fmt.Sprint("disk:", d.asks))})
	}
	go d.volumes.WatchTrash(t.Context())
	for _, mib := range d.writes {
		time.Sleep(10 * time.Millisecond)
		synctest.Wait()
		require.LessOrEqual(t, mib, int64(d.measure("").Free>>20), "the job fails for lack of disk")
		d.written.Add(mib)
	}
	time.Sleep(d.wait)
	synctest.Wait()

	assert.Equal(t, d.wantTrash, d.trashLeft())
	assert.Equal(t, d.wantSandbox, d.hasSandbox(), "the sandbox is kept")
}

func (d *trashDisk) wire() {
	d.report = func(...slavecore.Event) {}
	d.collector.space = d.measure
	close(d.collector.recovered)
	d.fileStore = d.openFileStore()

	env := d.volumesEnv()
	env.DeleteSandboxes = func(ctx context.Context, enough func() bool) bool {
		return retry.Sleep(ctx, d.deletion) && d.deleteSandboxesUntil(ctx, enough)
	}
	d.volumes = volumes.New(env)
}

// fill names a directory's files after its size, by which trashLeft finds an entry.
func (d *trashDisk) fill(t *testing.T, dir string, mib int64, deep bool) {
	for n := range mib / blockMiB {
		require.NoError(t, os.Link(d.block, fmt.Sprintf("%s/%d.%d", dir, mib, n)))
	}
	if deep {
		require.NoError(t, os.MkdirAll(dir+strings.Repeat("/d", 130), 0o700))
	}
}

func (d *trashDisk) fillTrash(t *testing.T) {
	_, volume := volumeOf("db", "v", 2000)
	for _, mib := range d.trash {
		d.volumes.Apply(volume, nil)
		d.fill(t, d.workDir.Path+"/volumes/roles/db/v", mib, d.deepEntry)
		d.volumes.Apply(nil, volume)
		d.now = d.now.Add(time.Second)
	}
	d.volumes.SweepTrash(t.Context())

	if d.beingRead {
		entry := filepath.Base(globbed(d.workDir.Path + "/volumes/trash/*")[0])
		go d.volumes.SaveEntryHandler()(stalledClient{httptest.NewRecorder(), t.Context()}, httptest.NewRequest("GET", "/?entry="+entry, nil))
		synctest.Wait()
	}
}

func (d *trashDisk) hasSandbox() bool { return len(globbed(d.sandboxDir)) > 0 }

func (d *trashDisk) trashLeft() (left []int64) {
	entries := globbed(d.workDir.Path + "/volumes/trash/*")
	for _, mib := range d.trash {
		hasSize := func(entry string) bool { return len(globbed(fmt.Sprintf("%s/data/%d.0", entry, mib))) > 0 }
		if slices.ContainsFunc(entries, hasSize) {
			left = append(left, mib)
		}
	}
	return left
}

func (d *trashDisk) measure(string) workdir.Space {
	size := d.free + d.scratch
	for _, mib := range d.trash {
		size += mib
	}

	used := d.written.Load()
	for _, mib := range d.trashLeft() {
		used += mib
	}
	if d.hasSandbox() {
		used += d.scratch
	}
	return workdir.Space{Total: 5000 << 20, Used: uint64(used) << 20, Free: uint64(size-used) << 20, NoInodes: d.noInodes}
}

// A stalledClient reads nothing of an answer.
type stalledClient struct {
	http.ResponseWriter
	ctx context.Context
}

func (c stalledClient) Write([]byte) (int, error) {
	<-c.ctx.Done()
	return 0, c.ctx.Err()
}
