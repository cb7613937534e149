package node_test

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/framework/task"
	"github.com/meros-project/meros/internal/api/fileserver"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/master/filestore"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access/pki"
	"github.com/meros-project/meros/offer/resource"
)

// releasedNode returns the directory that release 4 wrote, with another address than it had.
func releasedNode(t *testing.T) meros.Config {
	cfg := storedConfig(testenv.WorkDir(t))
	cfg.Listen = freeAddress(t)
	unpackFixture(t, "v4/node", cfg.Dir)
	return cfg
}

func withFirstCredentials(t *testing.T, cfg meros.Config) (meros.Config, pki.InitTokens) {
	dir := filepath.Join(cfg.Dir, "pki")
	tokens, err := pki.Init(pki.InitConfig{Dir: dir, Address: cfg.Listen, Groups: []string{"master", "slave", "framework"}})
	require.NoError(t, err)
	cfg.Credentials = openCredentials(t, pki.Config{Dir: dir, Address: cfg.Listen})
	return cfg, tokens
}

// requireStoredWork checks that the node's frameworks have the fixture's object and job.
func (n *storedNode) requireStoredWork() {
	o, err := n.greetings.Get(n.ctx, "door")
	require.NoError(n.t, err)
	require.Equal(n.t, "hola", o.Spec.Text)
	_, err = n.jobs.Inspect(n.ctx, "flow")
	require.NoError(n.t, err)
}

func requireRefusedUnchanged(t *testing.T, cfg meros.Config, want string) {
	digests := func() map[string][sha256.Size]byte {
		all := map[string][sha256.Size]byte{}
		require.NoError(t, filepath.WalkDir(cfg.Dir, func(path string, d fs.DirEntry, err error) error {
			if err != nil || !d.Type().IsRegular() {
				return err
			}
			content, err := os.ReadFile(path)
			all[path] = sha256.Sum256(content)
			return err
		}))
		return all
	}
	before := digests()
	ctx, cancel := context.WithTimeout(t.Context(), testenv.Timeout)
	defer cancel()
	require.ErrorContains(t, newNode(t, cfg).Run(ctx), want)
	require.Equal(t, before, digests())
}

func TestGrowth_BusyPortsChangeNothing(t *testing.T) {
	t.Parallel()
	busy, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer busy.Close()
	cfg, _ := withFirstCredentials(t, releasedNode(t))
	busySlave := cfg
	busySlave.Slave.Listen = busy.Addr().String()
	requireRefusedUnchanged(t, busySlave, "Config.Slave.Listen")
	cfg.Listen = busy.Addr().String()
	requireRefusedUnchanged(t, cfg, "address already in use")
}

// The fixture is the marker that a node leaves in its directory once it has had credentials.
func TestGrowth_SecuredMarkerFixture(t *testing.T) {
	t.Parallel()
	cfg := releasedNode(t)
	require.NoError(t, os.CopyFS(cfg.Dir, os.DirFS(filepath.Join("testdata", "secured-node"))))
	requireRefusedUnchanged(t, cfg, "belongs to a secured cluster")
	cfg.Secret, cfg.Masters = firstSecret, []string{cfg.Listen}
	requireRefusedUnchanged(t, cfg, "this cluster has had credentials")
}

func TestGrowth_RefusedAndUndoneSteps(t *testing.T) {
	testenv.Integration(t) // slow
	t.Parallel()
	plain := releasedNode(t)
	secured, tokens := withFirstCredentials(t, plain)
	renamed := secured
	renamed.Slave.Hostname = "another"
	requireRefusedUnchanged(t, renamed, `on host "host-1"`)

	// A worker has the same principal as the node, but not a master's certificate.
	stop := run(t, newNode(t, secured))
	worker := openCredentials(t, pki.Config{Dir: t.TempDir(), Token: tokens.Slave})
	require.Equal(t, secured.Credentials.Principal(), worker.Principal())
	rival, err := launcher.New(launcher.Config{Store: store.InCluster()})
	require.NoError(t, err)
	ctx, cancel := context.WithTimeout(t.Context(), testenv.Timeout)
	defer cancel()
	err = rival.Run(ctx, framework.Config{Name: "jobs", StandBy: true, Masters: []string{plain.Listen}, TLS: worker.TLS(), TLSDomain: pki.Domain})
	require.ErrorIs(t, err, &offer.Refusal{Reason: offer.ReasonPrincipalChanged})
	require.NoError(t, stop())
	requireRefusedUnchanged(t, plain, "belongs to a secured cluster")

	// The secured node moves to another host.
	secured.Listen = strings.Replace(freeAddress(t), "127.0.0.1", "localhost", 1)
	secured.Credentials = openCredentials(t, pki.Config{Dir: filepath.Join(plain.Dir, "pki"), Address: secured.Listen})
	n := startStoredNode(t, secured)
	n.requireStoredWork()
	testenv.Eventually(t, "the authority names the new address", func() bool { return secured.Credentials.Masters()[0] == secured.Listen })
	<-n.node.Ready()
	require.NoError(t, n.node.Master().SetPolicy(n.ctx, nil))
	n.stop()

	plain.Framework.Principal = secured.Credentials.Principal()
	startStoredNode(t, plain).requireStoredWork()
}

// Release 4's node grows to three secured ones, and the new two carry its work on without it.
func TestGrowth_ToThreeNodes(t *testing.T) {
	t.Parallel()
	testenv.Integration(t)
	t.Run("Secret", func(t *testing.T) {
		growToThree(t, func(configs []meros.Config) (nodes []*storedNode) {
			secret := rand.Text() + rand.Text()
			misplaced := configs[0]
			misplaced.Secret = secret
			misplaced.Masters = []string{configs[1].Listen, configs[0].Listen, configs[2].Listen}
			requireRefusedUnchanged(t, misplaced, "first")
			for _, cfg := range configs {
				cfg.Secret = secret
				cfg.Masters = []string{configs[0].Listen, configs[1].Listen, configs[2].Listen}
				nodes = append(nodes, startStoredNode(t, cfg))
			}
			return nodes
		})
	})
	t.Run("Tokens", func(t *testing.T) {
		growToThree(t, func(configs []meros.Config) []*storedNode {
			first, tokens := withFirstCredentials(t, configs[0])
			nodes := []*storedNode{startStoredNode(t, first)}
			for _, cfg := range configs[1:] {
				cfg.Credentials = openCredentials(t, pki.Config{Dir: filepath.Join(cfg.Dir, "pki"), Address: cfg.Listen, Token: tokens.Master})
				nodes = append(nodes, startStoredNode(t, cfg))
			}
			return nodes
		})
	})
}

func growToThree(t *testing.T, start func([]meros.Config) []*storedNode) {
	t.Parallel()
	configs := []meros.Config{releasedNode(t)}
	alone := startStoredNode(t, configs[0])
	alone.requireStoredWork()
	file, err := task.WriteFile(alone.jobs.WithFiles(alone.ctx), func(w io.Writer) error {
		_, err := io.WriteString(w, "kept")
		return err
	})
	require.NoError(t, err)
	sandbox := alone.startWaiter(configs[0].Dir)
	alone.stop()

	shared := filestore.Dir(t.TempDir())
	_, err = fileserver.Move(t.Context(), filestore.Dir(filepath.Join(configs[0].Dir, "files")), shared, nil) // meros files move
	require.NoError(t, err)
	configs = append(configs, storedConfig(testenv.WorkDir(t)), storedConfig(testenv.WorkDir(t)))
	for i := range configs {
		configs[i].Listen = freeAddress(t)
		configs[i].Master.Files = shared
		configs[i].Slave.Hostname = fmt.Sprint("host-", i+1)
	}
	nodes := start(configs)
	for _, n := range nodes {
		n.requireStoredWork()
		testenv.Eventually(t, "three masters vote", func() bool {
			members, _ := n.node.Master().Members(n.ctx)
			return countVoters(members) == 3
		})
	}
	assert.EqualValues(t, "s-1", nodes[0].node.Slave().ID())
	require.NoError(t, os.WriteFile(filepath.Join(sandbox, "proceed"), nil, 0o644))
	waited, err := nodes[1].jobs.Wait(nodes[1].ctx, "waiter")
	require.NoError(t, err)
	require.NoError(t, waited.Err(), "the task has run through the restart")

	nodes[0].stop()
	last := nodes[2]
	assert.Equal(t, []string{"hello", "hola", "salut"}, last.greet("salut").Status.Greeted)
	last.signal("second", `"deux"`)
	result, err := collectSignals.Wait(last.ctx, last.jobs, "flow")
	require.NoError(t, err)
	assert.Equal(t, "zéro un deux trois", result)
	r, err := file.Open(last.jobs.WithFiles(last.ctx))
	require.NoError(t, err)
	defer r.Close()
	content, err := io.ReadAll(r)
	require.NoError(t, err)
	assert.Equal(t, "kept", string(content))
}

// startWaiter starts a job that succeeds once its sandbox has the file "proceed".
func (n *storedNode) startWaiter(dir string) (sandbox string) {
	require.NoError(n.t, n.jobs.Enqueue(n.ctx, launcher.Task{Task: offer.Task{
		ID: "waiter", Resources: resource.Must("cpus:0.1;mem:32"),
		Command: &offer.Command{Shell: true, Value: "touch waiting; for i in $(seq 900); do test -e proceed && exit; sleep 0.2; done; false"},
	}}))
	testenv.Eventually(n.t, "the job runs", func() bool {
		_ = filepath.WalkDir(dir, func(path string, _ fs.DirEntry, _ error) error { // files come and go
			if filepath.Base(path) == "waiting" {
				sandbox = filepath.Dir(path)
			}
			return nil
		})
		return sandbox != ""
	})
	return sandbox
}

func countVoters(members []election.Member) (n int) {
	for _, m := range members {
		if m.Voter {
			n++
		}
	}
	return n
}
