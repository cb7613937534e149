package postgres_test

import (
	"context"
	"crypto/rand"
	"errors"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/election/electiontest"
	"github.com/meros-project/meros/examples/postgres"
	pgserver "github.com/meros-project/meros/internal/testutil/postgres"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/master"
	"github.com/meros-project/meros/master/backup"
	"github.com/meros-project/meros/master/filestore"
	"github.com/meros-project/meros/offer/access"
	"github.com/meros-project/meros/offer/access/pki"
	"github.com/meros-project/meros/slave"
)

// ttl is short enough for the suite to wait it out, and so to test the fencing.
const ttl = 3 * time.Second

func TestMain(m *testing.M) {
	slave.Supervise(nil)
	os.Exit(m.Run())
}

// connect returns a pool whose tables are in a schema of the given name.
func connect(t *testing.T, url, schema string, dial func(ctx context.Context, address string) (net.Conn, error)) *pgxpool.Pool {
	cfg, err := pgxpool.ParseConfig(url)
	require.NoError(t, err)
	cfg.ConnConfig.RuntimeParams["search_path"] = schema
	if dial != nil {
		cfg.ConnConfig.DialFunc = func(ctx context.Context, _, address string) (net.Conn, error) { return dial(ctx, address) }
	}
	db, err := pgxpool.NewWithConfig(t.Context(), cfg)
	require.NoError(t, err)
	t.Cleanup(db.Close)
	_, err = db.Exec(t.Context(), "CREATE SCHEMA IF NOT EXISTS "+schema)
	require.NoError(t, err)
	return db
}

func TestElector_Contract(t *testing.T) {
	url := pgserver.Start(t).URL
	electiontest.Run(t, electiontest.Of(3, func(t *testing.T) func(string) election.Elector {
		db := connect(t, url, "s"+strings.ToLower(rand.Text()), nil)
		return func(string) election.Elector { return postgres.New(db, ttl) }
	}))
}

// A wire is a master's way to the database, which the test can cut.
type wire struct {
	ctx context.Context
	cut func()
}

func (w wire) dial(ctx context.Context, address string) (net.Conn, error) {
	if err := w.ctx.Err(); err != nil {
		return nil, err
	}
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", address)
	if err == nil {
		context.AfterFunc(w.ctx, func() { _ = conn.Close() })
	}
	return conn, err
}

// Three nodes with the built-in CA have the newest features, and keep them when the leader loses
// the database.
func TestElector_SecuredCluster(t *testing.T) {
	url, ctx := pgserver.Start(t).URL, t.Context()
	var nodes []*meros.Node
	var wires []wire
	var credentials []*pki.Credentials
	var tokens pki.InitTokens
	for i := range 3 {
		dir := testenv.WorkDir(t)
		ln, err := net.Listen("tcp", "127.0.0.1:0")
		require.NoError(t, err)
		own := pki.Config{Dir: filepath.Join(dir, "pki"), Address: ln.Addr().String(), Token: tokens.Master}
		if i == 0 {
			tokens, err = pki.Init(pki.InitConfig{Dir: own.Dir, Address: own.Address, Groups: []string{"master", "slave", "framework"}})
			require.NoError(t, err)
		}
		cfg := meros.Config{Dir: dir, NoConsole: true}
		cfg.Credentials, err = pki.Open(ctx, own)
		require.NoError(t, err)
		var w wire
		w.ctx, w.cut = context.WithCancel(context.Background())
		cfg.Master.Listener, cfg.Master.Election = ln, postgres.New(connect(t, url, "public", w.dial), ttl)
		cfg.Slave.Hostname, cfg.Slave.Isolators = "node"+string(rune('0'+i)), []string{"process"}
		node, err := meros.New(cfg)
		require.NoError(t, err)
		ended := make(chan error, 1)
		go func() { ended <- node.Run(ctx) }()
		t.Cleanup(func() { require.NoError(t, <-ended) })
		select {
		case <-node.Ready():
		case <-time.After(testenv.Timeout):
			t.Fatalf("node %d is not ready", i)
		}
		nodes, wires = append(nodes, node), append(wires, w)
		credentials = append(credentials, cfg.Credentials)
	}
	// A statement that takes half of ttl costs the leader its term, so any node may lead at any time.
	onLeader := func(what string, call func(*master.Master) error) (leader int) {
		testenv.Eventually(t, what, func() bool {
			leader = slices.IndexFunc(nodes, func(n *meros.Node) bool { _, leads := n.Master().Leading(); return leads })
			return leader >= 0 && call(nodes[leader].Master()) == nil
		})
		return leader
	}
	policy := access.Initial()
	policy.Rules = append(policy.Rules, access.Rule{Principals: []string{"group:shop"}, Grant: "tenant", TaskPrincipals: []string{"shop"}})
	testenv.Eventually(t, "every node knows every master", func() bool {
		members, _ := nodes[0].Master().Members(ctx)
		return len(members) == 3 && len(credentials[2].Masters()) == 3
	})
	first := onLeader("the leader stores a secret and a policy", func(m *master.Master) error {
		_, err := m.SetSecret(ctx, "shop/db", []byte("hunter2"))
		return errors.Join(err, m.SetPolicy(ctx, policy))
	})

	wires[first].cut()
	leader := onLeader("another master leads and makes a token", func(m *master.Master) error {
		if m == nodes[first].Master() { // its connections close a moment after the cut
			return errors.New("the first still leads")
		}
		_, err := m.CreateToken(ctx, pki.TokenSpec{Principal: "prometheus", Groups: []string{"viewer"}})
		return err
	})
	next := nodes[leader].Master()
	require.False(t, next.Secrets()[0].Unreadable)
	stored, err := next.Policy()
	require.NoError(t, err)
	require.Equal(t, policy, stored)
}

func TestElector_Restore(t *testing.T) {
	url := pgserver.Start(t).URL
	key, err := backup.NewKey()
	require.NoError(t, err)
	place := filestore.Dir(t.TempDir())
	on := func(schema string) meros.Config {
		ln, err := net.Listen("tcp", "127.0.0.1:0")
		require.NoError(t, err)
		return meros.Config{NoSlave: true, NoConsole: true, Backups: master.Backups{Place: place, Keys: key.Public()},
			Master: master.Config{Listener: ln, Election: postgres.New(connect(t, url, schema, nil), ttl)}}
	}
	runUntil := func(cfg meros.Config, what string, done func(*master.Master) bool) {
		node, err := meros.New(cfg)
		require.NoError(t, err)
		ctx, stop := context.WithCancel(t.Context())
		ended := make(chan error, 1)
		go func() { ended <- node.Run(ctx) }()
		testenv.Eventually(t, what, func() bool { return node.Master() != nil && done(node.Master()) })
		stop()
		require.NoError(t, <-ended)
	}
	runUntil(on("lost"), "a backup has the secret", func(m *master.Master) bool {
		if _, err := m.SetSecret(t.Context(), "db", []byte("hunter2")); err != nil {
			return false
		}
		_, err := m.Backup(t.Context())
		return err == nil
	})

	cfg := on("rebuilt")
	_, err = meros.Restore(t.Context(), cfg, master.RestoreOptions{Key: key})
	require.NoError(t, err)
	runUntil(cfg, "the restored cluster leads, and has the secret", func(m *master.Master) bool {
		report, _ := m.Hold(t.Context())
		return report.OnHold && len(m.Secrets()) == 1
	})
}
