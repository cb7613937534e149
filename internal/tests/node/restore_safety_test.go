package node_test

import (
	"context"
	"errors"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/framework/marathon"
	"github.com/meros-project/meros/internal/auth/ca"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/master"
	"github.com/meros-project/meros/offer/access/pki"
	"github.com/meros-project/meros/offer/hold"
)

// The master's credentials were outside its lost directory, and it is started with them again.
func TestRestore_MasterKeepsItsFormerCredentials(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	all := plainMasters(t, 1)
	opts, r := all.withBackups(), all[0]
	dir := filepath.Join(t.TempDir(), "pki")
	_, err := pki.Init(pki.InitConfig{Dir: dir, Address: r.cfg.Advertise})
	require.NoError(t, err)
	r.cfg.Raft.NodeID = "first"
	r.cfg.Credentials = openCredentials(t, pki.Config{Dir: dir})
	all.start().backUp()

	r.wipe().cfg.Credentials = openCredentials(t, pki.Config{Dir: dir})
	r.start().awaitLog("--tls-dir " + dir + " --id first")
	r.stop().cfg.Credentials = nil
	r.mustRestore(opts)

	r.cfg.Credentials = openCredentials(t, pki.Config{Dir: dir})
	require.NoError(t, all.start().leader().Resume(bounded(t), hold.Resumption{Confirmed: true}))
	testenv.Eventually(t, "the former masters are dealt with", func() bool {
		view, _ := all.registry()
		return len(slices.Collect(view.Items().OfKind("former-master"))) == 0
	})
	id := ca.Of(r.cfg.Credentials.TLS())
	require.False(t, id.Revoked(id.Leaf()))
}

// Replicas with RestoreKeyFile try twice a minute, and each record would raise the next one's counters.
func TestRestore_FailureLeavesNoRecord(t *testing.T) {
	t.Parallel()
	all := plainMasters(t, 1)
	opts := all.withBackups()
	all.start().backUp()
	records := func() []string {
		paths, err := filepath.Glob(filepath.Join(opts.From.String(), "restores", "*"))
		require.NoError(t, err)
		return paths
	}
	full := errors.New("no space left")
	seed := func(context.Context, uint64, election.Snapshot) error {
		require.Len(t, records(), 1, "a crash from here on must leave it")
		return full
	}
	_, err := master.Restore(bounded(t), master.Config{Advertise: all[0].cfg.Advertise}, opts, master.RestoreTarget{Seed: seed})
	require.ErrorIs(t, err, full)
	require.Empty(t, records())
}

func TestCopy_HasNoEventSubscribers(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	// runMarathon returns the node and the URL of its Marathon.
	runMarathon := func(cfg meros.Config) (*meros.Node, string) {
		node := newNode(t, cfg)
		require.NoError(t, node.Register("marathon", marathon.Service(marathon.Config{})))
		var running sync.WaitGroup
		running.Go(func() { _ = node.Run(t.Context()) })
		t.Cleanup(running.Wait)
		select {
		case <-node.Ready():
		case <-bounded(t).Done():
			t.Fatal("the node is not ready")
		}
		url := "http://" + cfg.Listen + "/service/marathon/v2/"
		awaitText(t, url+"apps", "apps")
		return node, url
	}
	original := plainMasters(t, 1)
	opts := original.withBackups()
	node, url := runMarathon(original[0].cfg)
	subscriber := "http://" + original[0].cfg.Listen + "/subscriber"
	status, answer := request(t, http.MethodPost, url+"eventSubscriptions?callbackUrl="+subscriber, "")
	require.Equal(t, http.StatusOK, status, answer)
	status, answer = request(t, http.MethodPost, url+"apps", `{"id":"/web","cmd":"true","instances":0}`)
	require.Equal(t, http.StatusCreated, status, answer)
	_, err := node.Master().Backup(bounded(t))
	require.NoError(t, err)

	cfg := plainMasters(t, 1)[0].cfg
	copied, err := meros.Copy(bounded(t), cfg, opts)
	require.NoError(t, err)
	require.Contains(t, strings.Join(copied.Warnings, "\n"), "1 event subscriptions")
	_, url = runMarathon(cfg)
	awaitText(t, url+"apps", `"/web"`)
	awaitText(t, url+"eventSubscriptions", `"callbackUrls":[]`)
}
