//go:build integration

package careless

import (
	"context"
	"maps"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/proto/transport/memtransport"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/slave"
)

const (
	blockTime     = 40 * time.Second
	panicText     = "the host's own panic"
	panicVariable = "TEST_PANIC_IN" // a story and a callback
)

func TestMain(m *testing.M) {
	slave.Supervise(nil)
	runtime.GOMAXPROCS(1) // so that the host overwrites an argument before another goroutine reads it
	os.Exit(m.Run())
}

// A story uses one part of the library.
type story struct {
	play     func(*host)
	realTime bool // it has sockets or processes
	recovers bool // no panic ends the program
	direct   bool // an exit ends only the caller's goroutine or a store's worker, and no Run
}

var stories = map[string]story{
	"scheduler":           {play: playScheduler, recovers: true},
	"instances":           {play: playInstances, recovers: true},
	"connection":          {play: playConnection},
	"simulator":           {play: playSimulator, realTime: true},
	"executor":            {play: playExecutor, realTime: true, recovers: true},
	"launcher":            {play: playLauncher, recovers: true},
	"jobs":                {play: playJobs, recovers: true},
	"store":               {play: playStore, direct: true},
	"controller":          {play: playController, recovers: true},
	"migration":           {play: playMigration, recovers: true},
	"funcs":               {play: playFuncs, recovers: true},
	"chronos":             {play: playChronos},
	"marathon":            {play: playMarathon},
	"authorize":           {play: playAuthorize},
	"master":              {play: playMaster},
	"slave":               {play: playSlave},
	"isolator":            {play: playIsolator, realTime: true},
	"node":                {play: playNode},
	"elector":             {play: playElector},
	"operator":            {play: playOperator, direct: true},
	"raft":                {play: playRaft},
	"gossip":              {play: playGossip, realTime: true},
	"hearsayOfSlave":      {play: playHearsay(startSlave)},
	"hearsayOfFramework":  {play: playHearsay(startFramework)},
	"detectorOfSlave":     {play: playDetector(startSlave)},
	"detectorOfFramework": {play: playDetector(startFramework)},
	"zookeeperDetector":   {play: playZooKeeperDetector, realTime: true},
	"zookeeperElector":    {play: playZooKeeperElector, realTime: true},
	"storeOfLauncher":     {play: playStoreOfLauncher},
	"storeOfController":   {play: playStoreOfController},
	"storeOfChronos":      {play: playStoreOfChronos},
	"storeOfMarathon":     {play: playStoreOfMarathon},
	"backups":             {play: playBackups},
	"files":               {play: playFiles, direct: true},
	"volumes":             {play: playVolumes, direct: true},
	"secured":             {play: playSecured},
	"runner":              {play: playRunner},
	"watcher":             {play: playWatcher, realTime: true},
	"settings":            {play: playSettings, direct: true},
	"policy":              {play: playPolicy},
	"values":              {play: playValues, realTime: true},
	"constructors":        {play: playConstructors, realTime: true},
}

// run plays the story, and returns once every Run has.
func (s story) run(t *testing.T, faulty string, f fault) *host {
	h := &host{realTime: s.realTime, faulty: faulty, fault: f, reenter: func() {},
		calls: map[string]bool{}, callbacks: map[string]bool{}, poisoned: map[string]bool{}}
	play := func(t *testing.T) {
		h.T = t
		h.network = memtransport.New()
		h.ctx, h.stop = context.WithTimeout(t.Context(), 10*time.Minute)
		defer h.searchAtEnd()
		defer h.stop()

		s.play(h)
		if f == blocks && !s.realTime {
			h.pass(blockTime)
		}
		h.search()
		assert.NotErrorIs(t, h.ctx.Err(), context.DeadlineExceeded, "a call hung")
	}

	if s.realTime {
		play(t)
	} else {
		synctest.Test(t, play)
	}
	return h
}

func TestCarelessHost(t *testing.T) {
	calls, callbacks := map[string]bool{}, map[string]bool{}
	for _, name := range slices.Sorted(maps.Keys(stories)) {
		t.Run(name, func(t *testing.T) {
			h := stories[name].run(t, "", "")
			require.NoError(t, h.failure)
			maps.Copy(calls, h.calls)
			maps.Copy(callbacks, h.callbacks)

			for _, callback := range slices.Sorted(maps.Keys(h.callbacks)) {
				t.Run(callback, func(t *testing.T) { testCallback(t, name, callback) })
			}
		})
	}

	t.Run("coverage", func(t *testing.T) {
		if runtime.GOOS != "linux" {
			t.Skip("some stories need Linux")
		}
		exported := exportedAPI(t)
		checkCoverage(t, "data", exported.data, calls)
		checkCoverage(t, "code", exported.code, callbacks)
	})
}

func testCallback(t *testing.T, name, callback string) {
	for _, f := range []fault{exits, blocks, reenters} {
		t.Run(string(f), func(t *testing.T) {
			h := stories[name].run(t, callback, f)
			require.NotEmpty(t, h.site, "the callback was not called")

			if f != exits || stories[name].direct {
				require.NoError(t, h.failure)
				return
			}
			require.ErrorContains(t, h.failure, "runtime.Goexit")
			require.ErrorContains(t, h.failure, h.site)
		})
	}

	t.Run(string(panics), func(t *testing.T) {
		child := exec.Command(os.Args[0], "-test.run=^TestPanicInChild$", "-test.timeout=5m")
		child.Env = append(os.Environ(), panicVariable+"="+name+" "+callback)
		child.Env = append(child.Env, testenv.CrashEnv(t)...)
		if out, err := child.CombinedOutput(); err != nil {
			require.False(t, stories[name].recovers, "%s", out)
			require.Contains(t, string(out), "panic: "+panicText)
		}
	})
}

// A panic ends the program or a Run. Only a controller goes on, and an HTTP server.
func TestPanicInChild(t *testing.T) {
	name, callback, isChild := strings.Cut(os.Getenv(panicVariable), " ")
	if !isChild {
		t.Skip("TestCarelessHost starts it")
	}
	inRequest := slices.Contains([]string{"isolation.Attacher.Attach", "isolation.Execer.Exec", "isolation.Session.Wait"}, callback)
	inController := name == "controller" || name == "migration" || name == "storeOfController"
	if h := stories[name].run(t, callback, panics); inController || inRequest {
		require.NoError(t, h.failure)
	} else {
		require.ErrorContains(t, h.failure, panicText)
	}
}

func checkCoverage(t *testing.T, kind string, exported []string, played map[string]bool) {
	text, err := os.ReadFile("testdata/exempt.txt")
	require.NoError(t, err)
	exempt := map[string]bool{}
	for line := range strings.Lines(string(text)) {
		if words := strings.Fields(line); len(words) > 2 && words[0] == kind {
			for _, name := range words[2:] {
				exempt[words[1]+"."+name] = true
			}
		}
	}
	t.Logf("%s: %d names, of which %d are exempt", kind, len(exported), len(exempt))

	for _, name := range exported {
		if played[name] {
			continue
		}
		if !exempt[name] {
			t.Errorf("%s %s has no case: add it to a story, or with a reason to testdata/exempt.txt", kind, name)
		}
		delete(exempt, name)
	}
	assert.Empty(t, exempt, "these need no exemption")
}
