package node_test

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/internal/testutil/testenv"
)

const crashVariable = "TEST_CRASHING_REPLICA"

// A crashPlan describes a replica's process, which kills itself when it logs the victims' Nth Step.
type crashPlan struct {
	Dir, Self string
	Names     []string
	Step      string
	Nth       int
	Shared    string // a directory for confirmed tokens, and for the marker of the cluster's one crash
}

func (p *crashPlan) Write(line []byte) (int, error) {
	n, err := os.Stderr.Write(line)
	if !bytes.Contains(line, []byte(p.Step)) {
		return n, err
	}
	if p.Nth > 0 && p.countStep() == p.Nth && os.Mkdir(filepath.Join(p.Shared, "crashed"), 0o700) == nil {
		self, _ := os.FindProcess(os.Getpid())
		_ = self.Kill()
		select {}
	}
	return n, err
}

// countStep returns how often the victims have logged Step, this time included.
func (p *crashPlan) countStep() int {
	n := 1
	for os.IsExist(os.Mkdir(filepath.Join(p.Shared, fmt.Sprint("step", n)), 0o700)) {
		n++
	}
	return n
}

// runCrashingReplica makes one write as soon as the cluster confirms any.
func runCrashingReplica(text string) {
	testenv.ExitWithParent()
	var p crashPlan
	check(json.Unmarshal([]byte(text), &p))
	log := slog.New(slog.NewTextHandler(&p, nil))
	node, err := meros.New(meros.Config{Dir: p.Dir, Advertise: p.Self, Masters: p.Names, Secret: firstSecret, NoSlave: true, NoConsole: true, Logger: log})
	check(err)
	go func() {
		token, err := meros.CreateToken(context.Background(), node, adminToken)
		check(err)
		check(os.WriteFile(filepath.Join(p.Shared, token.Token), nil, 0o600))
		log.Info("confirmed a write")
	}()
	check(node.Run(context.Background()))
}

// keepRunning restarts a replica once, as a platform would.
func keepRunning(t *testing.T, r *replica, plan crashPlan, wipe bool, restarted chan<- struct{}) {
	log, err := os.OpenFile(r.log, os.O_WRONLY|os.O_APPEND, 0)
	assert.NoError(t, err)
	defer log.Close()
	text, _ := json.Marshal(plan)
	run := func() {
		cmd := exec.CommandContext(t.Context(), os.Args[0])
		cmd.Env = append(os.Environ(), testenv.ParentEnv(), crashVariable+"="+string(text))
		cmd.Stderr = log
		fmt.Fprintln(log, "the process ended:", cmd.Run())
	}
	run()
	if t.Context().Err() != nil {
		return
	}
	if wipe {
		assert.NoError(t, os.RemoveAll(plan.Dir))
	}
	restarted <- struct{}{}
	run()
}

// Whichever step a replica dies at, with or without its directory, one cluster of three voters
// forms and has every confirmed write.
func TestReplicas_CrashAtEachStepOfTheFounding(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	const anyReplica = -1
	for _, crash := range []struct {
		victim int
		step   string
		nth    int
	}{
		{1, "promised to join", 1},
		{0, "founding the cluster", 1},
		{0, "msg=serving", 1},
		{0, "issued a certificate to a replica", 1},
		{anyReplica, "issued a certificate to a replica", 2}, // the first to join can issue it too
		{2, "joining the cluster", 1},
		{1, "msg=serving", 1},
		{anyReplica, "msg=leading", 1},
		{anyReplica, "stored the CA", 1},
		{0, "confirmed a write", 1},
	} {
		for _, wipe := range []bool{false, true} {
			t.Run(fmt.Sprintf("%v,wipe=%t", crash, wipe), func(t *testing.T) {
				t.Parallel()
				all, shared := newReplicas(t), t.TempDir()
				restarted := make(chan struct{}, len(all))
				var running sync.WaitGroup
				t.Cleanup(running.Wait)
				for i, r := range all {
					plan := crashPlan{Dir: r.cfg.Dir, Self: r.cfg.Advertise, Names: r.cfg.Masters, Step: crash.step, Shared: shared}
					if crash.victim == i || crash.victim == anyReplica {
						plan.Nth = crash.nth
					}
					running.Go(func() { keepRunning(t, r, plan, wipe, restarted) })
				}
				testenv.Eventually(t, "a replica crashes", func() bool { return len(restarted) > 0 })
				requireOneCluster(t, all, shared)
				require.DirExists(t, filepath.Join(shared, "crashed"))
				require.Len(t, restarted, 1)
			})
		}
	}
}

func requireOneCluster(t *testing.T, all replicas, shared string) {
	for _, r := range all {
		testenv.Eventually(t, "the present process has confirmed a write", func() bool {
			log := r.logged()
			return strings.LastIndex(log, "confirmed a write") > strings.LastIndex(log, "the process ended")
		})
	}
	tokens, _ := filepath.Glob(filepath.Join(shared, "meros_*"))
	require.GreaterOrEqual(t, len(tokens), len(all))
	for _, r := range all {
		r.awaitText("/ready", "", "")
		for _, token := range tokens {
			r.awaitText("/access/whoami", filepath.Base(token), "admin")
		}
		all[0].awaitText("/members", filepath.Base(tokens[0]), fmt.Sprintf(`"id":%q,"address":%q,"voter":true`, r.raftID(), r.cfg.Advertise))
	}
}
