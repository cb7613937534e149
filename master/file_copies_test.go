package master_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/election/raft"
	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/internal/api/fileserver"
	"github.com/meros-project/meros/internal/api/jobclient"
	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/internal/proto/files"
	"github.com/meros-project/meros/internal/proto/transport/memtransport"
	"github.com/meros-project/meros/internal/testutil/synccluster"
	"github.com/meros-project/meros/master"
	"github.com/meros-project/meros/master/batch"
	"github.com/meros-project/meros/master/filestore"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
)

// A copying cluster is masters on Raft without a file store.
type copying struct {
	t       *testing.T
	network *memtransport.Network
	nodes   []*copyingNode // the members
	started int
	uploads byte
	store   *files.Client
	stored  map[offer.FileRef][]byte
	tree    offer.FileRef // of the last upload
	// configure may change the configuration of each master that starts.
	configure func(*master.Config)
}

type copyingNode struct {
	*master.Master
	election.Peer
	raft    raft.Config
	process *synccluster.Process // nil while it is down
	old     bool                 // it reads only the last release's feature level
}

func withCopying(t *testing.T, test func(*copying)) {
	synctest.Test(t, func(t *testing.T) {
		c := &copying{t: t, network: memtransport.New(), stored: map[offer.FileRef][]byte{}, configure: func(*master.Config) {}}
		route := files.NewRoute(func(context.Context) (string, error) { return c.leader().Address, nil }, c.network.Dial)
		defer route.CloseIdleConnections()
		c.store = &files.Client{Transport: route, Patience: time.Minute}
		defer func() { c.stop(c.nodes...) }()
		test(c)
	})
}

func (c *copying) newNode() *copyingNode {
	n := &copyingNode{Peer: election.Peer{ID: fmt.Sprint("id-", c.started+1), Address: synccluster.Host(c.started) + ":5050"}}
	n.raft = raft.Config{Dir: synccluster.MemoryDir(c.t), NodeID: n.ID}
	c.started++
	c.nodes = append(c.nodes, n)
	return n
}

// found makes the first masters, which are down.
func (c *copying) found(masters int) []*copyingNode {
	var peers []election.Peer
	for range masters {
		peers = append(peers, c.newNode().Peer)
	}
	for _, n := range c.nodes {
		n.raft.Bootstrap = peers
	}
	return c.nodes
}

func (c *copying) start(nodes ...*copyingNode) {
	for _, n := range nodes {
		elector, err := raft.New(n.raft)
		require.NoError(c.t, err)
		cfg := master.Config{Election: elector, Listen: n.Address, Advertise: n.Address, Network: c.network.From(n.Address[:2]),
			LocalFiles: filepath.Join(n.raft.Dir, "files")}
		c.configure(&cfg)
		n.Master, err = master.New(cfg)
		require.NoError(c.t, err)
		if n.old {
			master.SetMaxLevel(n.Master, registry.BaseLevel)
		}
		n.process = synccluster.Start(c.t.Context(), n.Run)
		<-n.Ready()
	}
}

// startThree founds a cluster that survives a loss. Two masters can elect the first leader while the
// third is still starting, and that one votes only once it has the log.
func (c *copying) startThree() {
	c.start(c.found(3)...)
	for _, n := range c.nodes {
		c.awaitReady(n)
	}
}

func (c *copying) stop(nodes ...*copyingNode) {
	for _, n := range nodes {
		if n.process != nil {
			require.NoError(c.t, n.process.Stop())
			n.process = nil
		}
	}
}

func (c *copying) await(what string, done func() bool) {
	c.t.Helper()
	for began := time.Now(); !done(); time.Sleep(10 * time.Millisecond) {
		require.Less(c.t, time.Since(began), 25*time.Second, what)
	}
}

func (c *copying) leader() (leader *copyingNode) {
	c.await("a leader", func() bool {
		for _, n := range c.nodes {
			if n.process == nil {
				continue
			}
			if _, leads := n.Leading(); leads {
				leader = n
			}
		}
		return leader != nil
	})
	return leader
}

func (c *copying) follower() *copyingNode {
	if c.leader() == c.nodes[0] {
		return c.nodes[1]
	}
	return c.nodes[0]
}

func (c *copying) join() *copyingNode {
	n := c.newNode()
	n.raft.Join = true
	c.start(n)
	require.NoError(c.t, c.leader().AddMember(c.t.Context(), n.Peer))
	return n
}

func (c *copying) awaitReady(n *copyingNode) {
	c.await("readiness", func() bool { return master.IsReady(c.t.Context(), n.Master) })
}

// lose ends the oldest master for good, and removes it.
func (c *copying) lose() {
	n := c.nodes[0]
	c.stop(n)
	c.nodes = c.nodes[1:]
	require.NoError(c.t, c.leader().RemoveMember(c.t.Context(), n.ID))
}

// upload stores a large file, and a pack of small ones.
func (c *copying) upload() {
	c.uploads++
	random := rand.NewChaCha8([32]byte{c.uploads})
	dir := c.t.TempDir()
	for i := range 11 {
		data := make([]byte, 1000+i/10*300_000)
		_, _ = random.Read(data)
		require.NoError(c.t, os.WriteFile(filepath.Join(dir, fmt.Sprint(i)), data, 0o600))
	}
	root, err := os.OpenRoot(dir)
	require.NoError(c.t, err)
	defer root.Close()
	var selection files.Selection
	require.NoError(c.t, selection.Add(root, ".", "in"))
	ref, err := c.store.Upload(c.t.Context(), &selection, nil)
	require.NoError(c.t, err)

	c.tree = ref
	tree, err := c.store.Tree(c.t.Context(), ref)
	require.NoError(c.t, err)
	for _, e := range tree.Entries {
		if e.Ref != "" {
			c.stored[e.Ref], err = os.ReadFile(filepath.Join(dir, filepath.Base(e.Path)))
			require.NoError(c.t, err)
		}
	}
}

func (c *copying) requireFiles() {
	c.t.Helper()
	require.NotEmpty(c.t, c.stored)
	for ref, want := range c.stored {
		r, err := c.store.Open(c.t.Context(), ref)
		require.NoError(c.t, err)
		got, err := io.ReadAll(r)
		require.NoError(c.t, errors.Join(err, r.Close()))
		require.True(c.t, bytes.Equal(want, got))
	}
}

func (n *copyingNode) copies(pattern string) []string {
	paths, _ := filepath.Glob(filepath.Join(n.raft.Dir, "files", "copies", "*", pattern))
	return paths
}

func TestFileCopies_SurviveTheLossOfEachMasterInTurn(t *testing.T) {
	withCopying(t, func(c *copying) {
		c.startThree()
		for range 3 {
			c.upload()
			c.lose()
			c.requireFiles()
			c.awaitReady(c.join())
		}
		c.requireFiles()
		require.Len(c.t, c.nodes[2].copies("*.pack"), 3)

		time.Sleep(time.Second) // or the files count as in use
		require.NoError(c.t, c.store.Do(c.t.Context(), http.MethodPost, "/collect?unused_for=0s", nil, nil))
		c.await("the copies to go", func() bool {
			return len(c.nodes[0].copies("*"))+len(c.nodes[1].copies("*"))+len(c.nodes[2].copies("*")) == 0
		})
	})
}

func TestFileCopies_OneMasterGrowsToThree(t *testing.T) {
	for _, earlyFailover := range []bool{false, true} {
		withCopying(t, func(c *copying) {
			c.start(c.found(1)...)
			c.upload()
			require.EqualValues(c.t, registry.BaseLevel, master.Level(c.leader().Master))

			second, third := c.join(), c.join()
			if earlyFailover {
				require.NoError(c.t, c.leader().Transfer(c.t.Context(), third.ID))
				c.requireFiles()
			}
			c.awaitReady(second)
			c.awaitReady(third)
			c.lose()
			c.requireFiles()
		})
	}
}

func TestFileCopies_TheFirstMasterDiesBeforeItsFilesAreCopied(t *testing.T) {
	withCopying(t, func(c *copying) {
		t, first := c.t, c.found(1)[0]
		c.configure = func(cfg *master.Config) { cfg.Batch = batch.New() }
		c.start(first)
		c.upload()
		c.pin()
		blocker := filepath.Join(first.raft.Dir, "files", "copies") // so that it converts nothing
		require.NoError(t, os.WriteFile(blocker, nil, 0o600))
		c.join()
		c.join()
		c.stop(first)
		require.NoError(t, os.Remove(blocker))

		time.Sleep(50 * time.Second)
		assert.Regexp(t, first.Address+` does not answer[^}]*; start it[^}]*files-unavailable`, c.problems())
		assert.Regexp(t, first.Address+` does not answer[^}]*files-single-copy[^}]*critical`, c.problems())

		require.NoError(t, c.store.Do(t.Context(), http.MethodPost, "/resume", nil, nil))
		time.Sleep(15 * time.Second)
		assert.NotContains(t, c.problems(), "files-")
		c.start(first)
		time.Sleep(15 * time.Second)
		require.NotSame(t, first, c.leader())
		c.requireFiles()
		c.lose()
		c.requireFiles()
	})
}

// pin submits a job that waits for a slave, with the last upload as its input.
func (c *copying) pin() {
	jobs := jobclient.New(func(_ context.Context, method, path string, in, _ any) error {
		body, err := json.Marshal(in)
		require.NoError(c.t, err)
		r, err := http.NewRequest(method, "http://leader/service/"+jobclient.BuiltIn+path, bytes.NewReader(body))
		require.NoError(c.t, err)
		r.Header.Set("Content-Type", "application/json")
		answer, err := c.store.Transport.RoundTrip(r)
		require.NoError(c.t, err)
		defer answer.Body.Close()
		text, err := io.ReadAll(answer.Body)
		if answer.StatusCode/100 != 2 {
			return fmt.Errorf("%s: %s", answer.Status, text)
		}
		return err
	})
	submission := job.Submission{Jobs: []job.Spec{{ID: "job", Command: "true", Inputs: []offer.Input{{Ref: c.tree}}}}}
	require.EventuallyWithT(c.t, func(t *assert.CollectT) { // the launcher may still be starting
		_, err := jobs.Submit(c.t.Context(), submission)
		assert.NoError(t, err)
	}, time.Minute, 100*time.Millisecond)
}

func (c *copying) problems() string {
	answer, err := (&http.Client{Transport: c.store.Transport}).Get("http://leader/problems")
	require.NoError(c.t, err)
	list, err := io.ReadAll(answer.Body)
	require.NoError(c.t, errors.Join(err, answer.Body.Close()))
	return string(list)
}

func TestFileCopies_ComeBackFromABackup(t *testing.T) {
	for name, tc := range map[string]struct{ omitFiles, keepCopies bool }{
		"on new disks":              {},
		"beside the old copies":     {keepCopies: true},
		"that leaves the files out": {omitFiles: true, keepCopies: true},
	} {
		t.Run(name, func(t *testing.T) {
			withCopying(t, func(c *copying) {
				t, place := c.t, newBackupPlace(c.t)
				c.configure = func(cfg *master.Config) {
					cfg.Batch, cfg.Backups = batch.New(), place.settings(master.Backups{OmitFiles: tc.omitFiles})
				}
				c.startThree()
				c.upload() // which nothing pins, so the backup lacks it
				if !tc.keepCopies {
					clear(c.stored)
				}
				c.upload()
				c.pin()
				_, err := c.leader().Backup(t.Context())
				require.NoError(t, err)
				former := c.leader()
				c.stop(c.nodes...)

				c.nodes = nil
				first := c.newNode()
				local := filepath.Join(first.raft.Dir, "files")
				if tc.keepCopies {
					require.NoError(t, os.Rename(filepath.Join(former.raft.Dir, "files"), local))
				}
				_, err = master.Restore(t.Context(), master.Config{Advertise: first.Address, LocalFiles: local},
					master.RestoreOptions{From: place, Key: place.key},
					master.RestoreTarget{Masters: []string{"m4:5050", "m5:5050", "m6:5050"}, Seed: func(_ context.Context, index uint64, state election.Snapshot) error {
						aside := filepath.Join(t.TempDir(), "files") // the log needs an empty directory
						require.NoError(t, errors.Join(os.CopyFS(aside, os.DirFS(local)), os.RemoveAll(local)))
						_, err := raft.Seed(first.raft, first.Address, index, state)
						return errors.Join(err, os.CopyFS(local, os.DirFS(aside)))
					}})
				require.NoError(t, err)

				c.start(first)
				second, third := c.join(), c.join()
				require.NoError(t, c.leader().Transfer(t.Context(), third.ID))
				c.awaitReady(second)
				c.awaitReady(third)
				c.lose()
				c.requireFiles()
				time.Sleep(time.Minute)
				require.NotRegexp(t, "files-(lost|missing|copies|single|unavailable)", c.problems())
			})
		})
	}
}

func TestFileCopies_MoveToASharedStoreAndBack(t *testing.T) {
	withCopying(t, func(c *copying) {
		t := c.t
		shared, local := filestore.Dir(t.TempDir()), filestore.Dir("")
		restartWith := func(store filestore.Store) {
			c.stop(c.nodes...)
			c.configure = func(cfg *master.Config) { cfg.Batch, cfg.Files = batch.New(), store }
			c.start(c.nodes...)
			local = filestore.Dir(filepath.Join(c.follower().raft.Dir, "files"))
		}
		requireWaiting := func() {
			err := c.store.Ready(t.Context())
			require.ErrorContains(t, err, "meros files move")
			require.True(t, files.IsFailure(err))
		}
		c.found(3)
		restartWith(nil)
		c.upload()
		c.pin()

		restartWith(shared)
		requireWaiting()
		time.Sleep(time.Minute)
		assert.Regexp(t, "files-stranded.*with the STORE of its --files", c.problems())
		assert.NotContains(t, c.problems(), "files-unshared")
		_, err := fileserver.Move(t.Context(), local, shared, nil)
		require.NoError(t, err)
		c.requireFiles()
		time.Sleep(10 * time.Second)
		require.NotContains(t, c.problems(), "files-")
		for _, n := range c.nodes {
			require.Empty(t, n.copies("*"))
		}

		restartWith(nil)
		requireWaiting()
		_, err = fileserver.Move(t.Context(), shared, local, nil)
		require.NoError(t, err)
		c.requireFiles()
		c.lose()
		c.requireFiles()
	})
}

func TestFileCopies_OnlyTheFirstCopyRaisesTheLevel(t *testing.T) {
	withCopying(t, func(c *copying) {
		c.startThree()
		require.NoError(c.t, c.store.Ready(c.t.Context()))
		time.Sleep(3 * time.Minute) // with a collection
		require.EqualValues(c.t, registry.BaseLevel, master.Level(c.leader().Master))
		require.JSONEq(c.t, `{"id-1":12,"id-2":12,"id-3":12}`, master.Item(c.leader().Master, "member-levels"), "the stored format")

		// The masters that restart have never heard of the third.
		c.stop(c.nodes...)
		c.start(c.nodes[:2]...)
		c.upload()
		require.EqualValues(c.t, registry.FileCopiesLevel, master.Level(c.leader().Master))
	})
}

func TestFileCopies_FirstUploadWithAMasterThatHasNeverRun(t *testing.T) {
	withCopying(t, func(c *copying) {
		c.start(c.found(3)[:2]...)
		c.upload()
	})
}

func TestFileCopies_WaitForTheLastUpgrade(t *testing.T) {
	withCopying(t, func(c *copying) {
		c.startThree()
		time.Sleep(10 * time.Second)
		rolledBack := c.follower()
		c.stop(rolledBack)
		rolledBack.old = true
		c.start(rolledBack)
		c.awaitReady(rolledBack)
		_, err := c.store.PutBytes(c.t.Context(), files.KindFile, []byte("x"))
		require.Equal(c.t, http.StatusNotImplemented, files.StatusOf(err))
		require.ErrorContains(c.t, err, "master "+rolledBack.Address+" is too old")

		c.stop(rolledBack)
		rolledBack.old = false
		c.start(rolledBack)
		c.awaitReady(rolledBack)
		c.upload()
	})
}

func TestFileCopies_ClientsNeverSeeDamage(t *testing.T) {
	withCopying(t, func(c *copying) {
		c.startThree()
		c.upload()
		time.Sleep(time.Second)
		damaged := map[string][]byte{}
		for _, path := range c.leader().copies("*") {
			data, err := os.ReadFile(path)
			require.NoError(c.t, err)
			damaged[path] = bytes.Clone(data)
			data[len(data)-9] ^= 1
			require.NoError(c.t, os.WriteFile(path, data, 0o600))
		}
		require.Len(c.t, damaged, 3, "the large file, the pack and the tree")

		c.requireFiles()
		for ref := range c.stored { // as a client would that has received other bytes
			require.NoError(c.t, c.store.Do(c.t.Context(), http.MethodPost, "/verify/"+string(ref), nil, nil))
		}
		c.requireFiles()
	})
}

func TestFileCopies_LostFilesCanBeUploadedAgain(t *testing.T) {
	withCopying(t, func(c *copying) {
		c.startThree()
		c.upload()
		time.Sleep(5 * time.Second)
		for _, n := range c.nodes {
			require.NoError(c.t, os.RemoveAll(filepath.Join(n.raft.Dir, "files", "copies")))
		}
		time.Sleep(5 * time.Second)
		require.Regexp(c.t, "files-lost.*meros batch list --failed", c.problems())
		for _, n := range c.nodes {
			require.True(c.t, master.IsReady(c.t.Context(), n.Master), "no master has the copies")
		}

		require.NoError(c.t, c.store.Do(c.t.Context(), http.MethodPost, "/resume", nil, nil))
		c.uploads-- // the same content
		c.upload()
		c.requireFiles()
		time.Sleep(5 * time.Second)
		require.NotContains(c.t, c.problems(), "files-")
	})
}

func TestFileCopies_ARunningMasterThatIsNeededIsNotRemoved(t *testing.T) {
	withCopying(t, func(c *copying) {
		c.startThree()
		c.upload()
		time.Sleep(time.Second)
		leader, broken := c.leader(), c.follower()
		copies := filepath.Join(broken.raft.Dir, "files", "copies")
		require.NoError(c.t, errors.Join(os.RemoveAll(copies), os.WriteFile(copies, nil, 0o600)))
		c.stop(broken)
		c.start(broken)

		require.False(c.t, master.IsReady(c.t.Context(), broken.Master))
		time.Sleep(time.Minute)
		require.True(c.t, master.IsReady(c.t.Context(), broken.Master), "it never waits for ever")
		require.Contains(c.t, c.problems(), "cannot get copies of 3 of the cluster's files")

		requireReason(c.t, offer.ReasonConditionFailed, leader.RemoveMember(c.t.Context(), leader.ID))
		require.NoError(c.t, leader.RemoveMember(c.t.Context(), broken.ID))
		_ = broken.process.Stop() // a removed master may end with an error
		broken.process = nil
	})
}

// Without TLS, masters have no credentials that a program's own Authenticator could know.
func TestFileCopies_WithAnAuthenticatorAndNoTLS(t *testing.T) {
	withCopying(t, func(c *copying) {
		c.configure = func(cfg *master.Config) {
			cfg.Authenticator = access.AuthenticatorFunc(func(r *http.Request) (access.Principal, error) {
				if r.Header.Get("Password") == "" {
					return access.Principal{}, errors.New("who is it?")
				}
				return access.Principal{Name: "admin", Groups: []string{access.GroupAdmin, access.GroupOperator}}, nil
			})
		}
		c.startThree()
		c.store.Header = http.Header{"Password": {"x"}}
		c.upload()
		c.lose()
		c.awaitReady(c.join())
		require.Len(c.t, c.nodes[2].copies("*"), 3)

		err := c.store.Do(c.t.Context(), http.MethodGet, "/copies/inventory", nil, nil)
		require.Equal(c.t, http.StatusForbidden, files.StatusOf(err), "not even an operator")
	})
}
