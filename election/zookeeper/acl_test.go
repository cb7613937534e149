package zookeeper

import (
	"crypto/tls"
	"errors"
	"testing"

	"github.com/go-zookeeper/zk"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/internal/storage/datadir"
	"github.com/meros-project/meros/internal/testutil/testenv"
)

// A securePath is a path on a server that has a plain port too.
type securePath struct {
	t      *testing.T
	ca     *authority
	server *server
	path   string
}

func (p securePath) config(name string, subjects ...string) Config {
	secure := &tls.Config{RootCAs: p.ca.pool, Certificates: []tls.Certificate{p.ca.leafFor(p.t, name)}}
	return Config{Address: "zk://" + p.server.SecureAddress + p.path, SessionTimeout: patience, TLS: secure, Subjects: subjects}
}

// plain has no identity, so it creates open nodes, as release 5 does with a certificate.
func (p securePath) plain() Config {
	return Config{Address: "zk://" + p.server.address + p.path, SessionTimeout: patience}
}

// exposed returns the nodes of a tree that a client without credentials can read or change.
func (p securePath) exposed(nodes map[string]string) (paths []string) {
	c := client(p.t, p.server, "")
	for path := range nodes {
		acl, _, err := c.GetACL(path)
		if errors.Is(err, zk.ErrNoAuth) {
			continue
		}
		require.NoError(p.t, err, path)
		if path != p.path || isOpen(acl) {
			paths = append(paths, path)
		}
	}
	return paths
}

func withTLS(env *election.Env) { env.Secure = true }

// requireNotCreated starts a master of a cluster with TLS, which must leave the path alone.
func (p securePath) requireNotCreated(cfg Config) {
	m := startMember(p.t, 0, cfg, withTLS)
	err := m.end()
	m.ended <- err
	require.ErrorContains(p.t, err, "zk://USER:PASSWORD@")
	require.ErrorContains(p.t, m.elector.CheckCredentials(p.t.Context()), "zk://USER:PASSWORD@")
	exists, _, err := client(p.t, p.server, "").Exists(p.path)
	require.NoError(p.t, err)
	require.False(p.t, exists)
}

func awaitProblem(t *testing.T, m *member, message string) (advice string) {
	testenv.Eventually(t, "a problem", func() bool { return len(m.elector.Problems()) > 0 })
	problem := m.elector.Problems()[0]
	require.Contains(t, problem.Message, message)
	return problem.Advice
}

func awaitSubjects(t *testing.T, leader *member, subjects ...string) {
	conn := leader.present().s.conn
	testenv.Eventually(t, "the path admits the listed subjects", func() bool {
		acl, _, err := conn.GetACL(leader.elector.base())
		return err == nil && sameACL(acl, subjectACL(subjects))
	})
}

func TestACL(t *testing.T) {
	t.Parallel()
	ca := newAuthority(t)
	s := startServers(t, ca.stores(t))[0]

	t.Run("NewPathIsClosed", func(t *testing.T) {
		p := securePath{t, ca, s, "/new"}
		a := startMember(t, 0, p.config("a", "CN=a", "CN=b"))
		require.NoError(t, propose(t, a.next(), "1"))
		require.NoError(t, a.elector.TakeSnapshot(t.Context()))
		require.Empty(t, p.exposed(treeAt(t, a.present().s.conn, "/new")))
		refused(t, 2, p.plain(), ErrNotAllowed)
		refused(t, 2, p.config("c"), ErrNotAllowed, "--zk-subject")

		d, err := NewDetector(DetectorConfig{Address: p.plain().Address})
		require.NoError(t, err)
		defer d.Close()
		_, err = d.Detect(t.Context(), election.Peer{})
		require.NoError(t, err)

		// A leader without a list keeps the path's.
		b := startMember(t, 1, p.config("b"))
		agree(t, "1", a, b)
		require.NoError(t, a.stop())
		require.NoError(t, propose(t, b.next(), "2"))
		agree(t, "2", b, startMember(t, 0, p.config("a")))
	})

	t.Run("CertificateAloneCloses", func(t *testing.T) {
		p := securePath{t, ca, s, "/alone"}
		startMember(t, 0, p.config("a")).next()
		refused(t, 1, p.plain(), ErrNotAllowed)
	})

	t.Run("OpenPathLocksNoMasterOut", func(t *testing.T) {
		p := securePath{t, ca, s, "/old"}
		old := startMember(t, 0, p.plain())
		require.NoError(t, propose(t, old.next(), "1"))
		require.NoError(t, old.elector.TakeSnapshot(t.Context()))
		require.NoError(t, old.stop())

		// Without a list, a master that is away may have any certificate.
		a := startMember(t, 1, p.config("a"))
		require.NoError(t, propose(t, a.next(), "2"))
		require.Contains(t, awaitProblem(t, a, "any client"), "--zk-subject 'CN=a'")
		b := startMember(t, 2, p.config("b"))
		old = startMember(t, 0, p.plain())
		agree(t, "2", a, b, old)
		require.NoError(t, a.stop())
		require.NoError(t, b.stop())
		old.next()

		a = startMember(t, 1, p.config("a", "CN=a", "CN=b"))
		agree(t, "2", a, old)
		require.NoError(t, old.elector.Transfer(t.Context(), datadir.DeriveID("127.0.0.1:5051")))
		term := a.next()
		awaitProblem(t, a, datadir.DeriveID("127.0.0.1:5050"))
		c := startMember(t, 3, p.config("c"))
		require.NoError(t, propose(t, term, "3"))
		agree(t, "3", a, old, c)
		require.NoError(t, old.stop())
		require.NoError(t, propose(t, term, "4"))
		agree(t, "4", a, c)

		nodes := treeAt(t, client(t, s, ""), "/old")
		require.Len(t, p.exposed(nodes), len(nodes))
		require.NoError(t, c.stop())
		testenv.Eventually(t, "the path is closed", func() bool { return len(a.elector.Problems()) == 0 })
		require.Empty(t, p.exposed(nodes))
		require.NoError(t, propose(t, term, "5"))
		agree(t, "5", a, startMember(t, 2, p.config("b")))
	})

	t.Run("SubjectIsAdded", func(t *testing.T) {
		p := securePath{t, ca, s, "/added"}
		a := startMember(t, 0, p.config("a"))
		require.NoError(t, propose(t, a.next(), "1"))
		require.NoError(t, a.stop())
		a = startMember(t, 0, p.config("a", "CN=a", "CN=b"))
		a.next()
		awaitSubjects(t, a, "CN=a", "CN=b")
		b := startMember(t, 1, p.config("b"))
		agree(t, "1", a, b)
		require.NoError(t, a.stop())
		require.NoError(t, propose(t, b.next(), "2"))
	})

	// The steps in docs/security.md for a path that admits no master.
	t.Run("CreatorAdmitsMasters", func(t *testing.T) {
		p := securePath{t, ca, s, "/foreign"}
		creator := startMember(t, 0, p.config("operator"))
		require.NoError(t, propose(t, creator.next(), "1"))
		require.NoError(t, creator.stop())
		refused(t, 1, p.config("a", "CN=a"), ErrNotAllowed, "--zk-subject")

		creator = startMember(t, 0, p.config("operator", "CN=a"))
		awaitProblem(t, creator, `"CN=operator"`)
		require.NoError(t, creator.stop())
		creator = startMember(t, 0, p.config("operator", "CN=a", "CN=operator"))
		creator.next()
		awaitSubjects(t, creator, "CN=a", "CN=operator")
		require.NoError(t, creator.stop())

		a := startMember(t, 1, p.config("a", "CN=a"))
		a.next()
		agree(t, "1", a)
		awaitSubjects(t, a, "CN=a")
		refused(t, 0, p.config("operator"), ErrNotAllowed)
	})

	t.Run("DigestClosesOpenPath", func(t *testing.T) {
		p := securePath{t, ca, s, "/digest"}
		old := startMember(t, 0, p.plain())
		old.next()
		require.NoError(t, old.stop())
		nodes := treeAt(t, client(t, s, ""), "/digest")
		startMember(t, 0, Config{Address: "zk://meros:secret@" + s.address + "/digest", SessionTimeout: patience})
		testenv.Eventually(t, "the path is closed", func() bool { return len(p.exposed(nodes)) == 0 })
	})

	t.Run("SecureClusterCreatesNoOpenPath", func(t *testing.T) {
		p := securePath{t, ca, s, "/secure"}
		p.requireNotCreated(p.plain())
		m := startMember(t, 0, p.config("a"), withTLS)
		m.next()
		require.NoError(t, m.elector.CheckCredentials(t.Context()))
	})

	t.Run("SecureClusterReportsOpenPath", func(t *testing.T) {
		p := securePath{t, ca, s, "/existing"}
		old := startMember(t, 0, p.plain())
		require.NoError(t, propose(t, old.next(), "1"))
		require.Empty(t, old.elector.Problems())
		require.NoError(t, old.stop())

		m := startMember(t, 0, p.plain(), withTLS)
		require.NoError(t, propose(t, m.next(), "2"))
		require.Contains(t, awaitProblem(t, m, "any client"), "USER:PASSWORD")
		require.NoError(t, m.stop())

		nodes := treeAt(t, client(t, s, ""), p.path)
		m = startMember(t, 0, Config{Address: "zk://meros:secret@" + s.address + p.path, SessionTimeout: patience}, withTLS)
		agree(t, "2", m)
		testenv.Eventually(t, "the path is closed", func() bool { return len(p.exposed(nodes)) == 0 })
		require.Empty(t, m.elector.Problems())
	})

	t.Run("DigestClosesPreparedPath", func(t *testing.T) {
		p := securePath{t, ca, s, "/prepared"}
		anyone := client(t, s, "")
		_, err := anyone.Create(p.path, nil, 0, zk.WorldACL(zk.PermAll))
		require.NoError(t, err)
		startMember(t, 0, Config{Address: "zk://meros:secret@" + s.address + p.path, SessionTimeout: patience}).next()
		testenv.Eventually(t, "the path is closed", func() bool {
			acl, _, err := anyone.GetACL(p.path)
			return err == nil && !isOpen(acl)
		})
		_, _, err = anyone.Children(p.path)
		require.NoError(t, err, "slaves must still find the leader")
	})
}

func TestACL_ServerIgnoresCertificates(t *testing.T) {
	t.Parallel()
	ca := newAuthority(t)
	options := ca.stores(t)
	options.Config = "ssl.clientAuth=none\n"
	p := securePath{t, ca, startServers(t, options)[0], "/ignored"}
	p.requireNotCreated(p.config("a"))
	m := startMember(t, 0, p.config("a"))
	require.NoError(t, propose(t, m.next(), "1"))
	require.Contains(t, awaitProblem(t, m, "any client"), "ssl.clientAuth")
}

func TestConfig_Subjects(t *testing.T) {
	cfg := Config{Address: "zk://127.0.0.1:1/a", Subjects: []string{"CN=a"}}
	require.ErrorContains(t, cfg.Validate(), "needs Config.TLS")
	cfg.TLS = &tls.Config{Certificates: make([]tls.Certificate, 1)}
	require.NoError(t, cfg.Validate())
	cfg.Subjects = []string{"CN=a", "b"}
	require.ErrorContains(t, cfg.Validate(), `Config.Subjects[1] is "b"`)
}

func TestWithSubjects_KeepsOtherSchemes(t *testing.T) {
	admin := zk.ACL{Perms: zk.PermAll, Scheme: "sasl", ID: "admin"}
	before := append(zk.WorldACL(zk.PermAll), admin, subjectACL([]string{"CN=old"})[0])
	require.Equal(t, append(subjectACL([]string{"CN=new"}), admin), withSubjects(before, []string{"CN=new"}))
}
