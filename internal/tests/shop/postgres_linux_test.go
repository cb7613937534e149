//go:build integration && soak

package shop

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/harness"
	"github.com/meros-project/meros/internal/testutil/shopcluster"
	"github.com/meros-project/meros/internal/testutil/testenv"
)

// postgresApp asks for no password, so only its access keeps others out. It takes the directory of
// PostgreSQL's programs, its memory, and its volume's size.
const postgresApp = `
id: /a/db
role: a
access: tenant
env: {PATH: "%s:/usr/bin:/bin"}
cmd: |
  set -e
  if [ ! -d data/pg ]; then
    initdb --no-sync -U app -A trust data/pg
    echo 'host all all all trust' >>data/pg/pg_hba.conf
  fi
  exec postgres -D data/pg -h 0.0.0.0 -p $PORT0 -k '' -c shared_buffers=16MB
cpus: 1
mem: %d
stopSignal: SIGINT
taskKillGracePeriodSeconds: 60
constraints: [[hostname, UNLIKE, s4]]
portDefinitions: [{port: 5432}]
healthChecks: [{protocol: MESOS_TCP, delaySeconds: 0, intervalSeconds: 1}]
container:
  type: MESOS
  volumes: [{containerPath: data, mode: RW, persistent: {size: %d, onLoss: wait}}]
`

// probe is a shell function that prints whether HOST/PORT accepts a connection.
const probe = `probe() { if timeout 5 bash -c "exec 3<>/dev/tcp/$1" 2>/dev/null; then echo open; else echo closed; fi; }; `

// The clients run on s4, which nothing disturbs. The writer notes each row whose commit was confirmed.
// A row holds its number and its server's start time. The stranger tries each address in a file.
const postgresWriter = `
- id: /a/writer
  role: a
  env: {PATH: "%s:/usr/bin:/bin"}
  cmd: |
    sql() { timeout 20 psql -h db.a.meros -U app -d postgres -Atqc "$1"; }
    until sql 'create table if not exists written (entry text primary key)'; do sleep 0.2; done
    for n in $(seq 100000); do
      row=$(sql "insert into written values ('$n@' || extract(epoch from pg_postmaster_start_time())) returning entry") && echo "$row" >>notes
      sleep 0.05
    done
  cpus: 1
  mem: 128
  portDefinitions: []
  constraints: [[hostname, IS, s4]]
`

const postgresStranger = `
- id: /b/stranger
  role: b
  cmd: |
    ` + probe + `
    while sleep 0.2; do
      for address in db.a.meros/5432 $(cat %s); do echo "$(probe $address)@$address" >>notes; done
    done
  cpus: 1
  mem: 64
  portDefinitions: []
  constraints: [[hostname, IS, s4]]
`

type postgres struct {
	cluster         // as the operator
	a, b    cluster // as the tenants; the database is a's
	bin     string
	lost    string // the start time of the server whose rows no backup has
}

// TestPostgres takes a private database through all that an operator does to one, while one tenant
// writes to it, and another and an outside host try to connect.
func TestPostgres(t *testing.T) {
	p := startPostgres(t)
	p.a.must(fmt.Sprintf(postgresApp, p.bin, 256, 200), "apply", "-")
	addresses := filepath.Join(p.Dir, "addresses")
	p.probeFromOutside(addresses)
	p.a.must(fmt.Sprintf(postgresWriter, p.bin), "apply", "-")
	p.b.must(fmt.Sprintf(postgresStranger, addresses), "apply", "-")
	p.check("the start")
	first := p.volume().Hostname
	others := slices.DeleteFunc([]string{"s1", "s2", "s3"}, func(s string) bool { return s == first })

	_, err := p.b.Meros(t.Context(), "", "volumes", "save", "/a/db", "stolen.tar")
	require.ErrorContains(t, err, "no such volume")

	server := p.server()
	_, err = p.a.Meros(t.Context(), fmt.Sprintf(postgresApp, p.bin, 9000, 200), "apply", "-")
	require.ErrorContains(t, err, "needs 8744 more mem on slave "+first)
	require.Equal(t, server, p.server(), "a refused resize restarts nothing")
	p.a.must(fmt.Sprintf(postgresApp, p.bin, 384, 300), "apply", "-")
	p.check("a resize")
	require.NotEqual(t, server, p.server())
	require.Equal(t, postgresVolume{first, 300}, p.volume())

	p.a.must("", "volumes", "move", "/a/db", others[0])
	p.check("a move")
	require.Equal(t, others[0], p.volume().Hostname)

	said, err := p.Shell(t.Context(), "meros drain "+others[0]+" 2>&1")
	require.NoError(t, err)
	require.Contains(t, said, "meros volumes move")
	p.a.must("", "volumes", "move", "/a/db", others[1])
	p.must("", "drain", others[0], "--wait")
	p.check("a drain")
	require.Equal(t, others[1], p.volume().Hostname)

	server = p.server()
	leader, err := p.Leader(t.Context())
	require.NoError(t, err)
	p.Kill(leader)
	_, err = p.Leader(t.Context())
	require.NoError(t, err)
	p.await("Marathon and the slaves are back", func() bool {
		out, err := p.Meros(t.Context(), "", "slaves")
		volumes, _ := p.Meros(t.Context(), "", "volumes")
		return err == nil && !strings.Contains(out, "recovering") && strings.Contains(volumes, "in-use")
	})
	p.check("a failover")
	require.Equal(t, server, p.server(), "a failover restarts nothing")

	p.a.must("", "volumes", "save", "--stop", "/a/db", "backup.tar")
	p.check("a save")
	p.lost = p.server()
	require.NotEqual(t, server, p.lost)

	require.NoError(t, p.PowerOff(others[1]))
	said, err = p.Shell(t.Context(), "meros gone "+others[1]+" 2>&1")
	require.NoError(t, err)
	require.Regexp(t, "gives up volume .* of /a/db", said)
	p.await("the database waits for an operator", func() bool {
		out, _ := p.Meros(t.Context(), "", "status", "--json")
		return strings.Contains(out, "volume-missing")
	})
	p.a.must("", "volumes", "restore", "/a/db", "backup.tar")
	p.check("a restore")
	require.Equal(t, postgresVolume{first, 300}, p.volume())
}

func startPostgres(t *testing.T) *postgres {
	testenv.Root(t)
	testenv.Programs(t, "go", "ip", "nft", "unshare", "timeout", "bash")
	servers, _ := filepath.Glob("/usr/lib/postgresql/*/bin/postgres")
	require.NotEmpty(t, servers, "PostgreSQL is missing: run .ci/install")
	started, err := shopcluster.New(harness.New(t), 3, 4)
	require.NoError(t, err)
	c := cluster{started, t}
	c.Programs, err = shopcluster.Build(t.Context(), c.Dir)
	require.NoError(t, err)
	c.SlaveFlags = []string{"--isolation", "process,namespace,ports"}
	require.NoError(t, c.RunSecure(t.Context()))
	require.NoError(t, c.AwaitRegistered(t.Context()))
	a, err := c.AddTenant(t.Context(), "a", "nobody")
	require.NoError(t, err)
	b, err := c.AddTenant(t.Context(), "b", "daemon")
	require.NoError(t, err)
	return &postgres{cluster: c, a: cluster{a, t}, b: cluster{b, t}, bin: filepath.Dir(servers[0])}
}

// tenant returns the tenant whose name a role or a task's ID begins with.
func (p *postgres) tenant(name string) cluster { return map[byte]cluster{'a': p.a, 'b': p.b}[name[0]] }

type postgresVolume struct {
	Hostname string
	Size     float64 `json:"size_mib"`
}

// volume returns the one that the database uses.
func (p *postgres) volume() (v postgresVolume) {
	p.await("the database has a volume", func() bool {
		var all []struct {
			postgresVolume
			State string
		}
		out, _ := p.Meros(p.t.Context(), "", "volumes", "--json")
		_ = json.Unmarshal([]byte(out), &all)
		for _, one := range all {
			if one.State == "in-use" {
				v = one.postgresVolume
			}
		}
		return v.Hostname != ""
	})
	return v
}

// notes returns the lines that a client has noted, or none if it cannot be asked.
func (p *postgres) notes(app string) []string {
	out, _ := p.tenant(app).Meros(p.t.Context(), "", "exec", app, "--", "cat", "notes")
	return strings.Fields(out)
}

// awaitNotes waits for n further lines of a client, and returns all.
func (p *postgres) awaitNotes(app string, n int) (lines []string) {
	p.await(app+" has notes", func() bool { lines = p.notes(app); return len(lines) > 0 })
	want := len(lines) + n
	p.await(app+" goes on", func() bool { lines = p.notes(app); return len(lines) >= want })
	return lines
}

// server returns the start time of the server that commits rows now.
func (p *postgres) server() string {
	rows := p.awaitNotes("a/writer", 2)
	_, started, _ := strings.Cut(rows[len(rows)-1], "@")
	return started
}

// address returns the instance's published port on its slave, as HOST/PORT, or "".
func (p *postgres) address(ctx context.Context) string {
	resolver := shopcluster.Resolver(p.Outside, shopcluster.IP("s4"))
	if _, records, _ := resolver.LookupSRV(ctx, "", "", "db.a.meros."); len(records) == 1 {
		if ips, _ := resolver.LookupIP(ctx, "ip4", records[0].Target); len(ips) == 1 {
			return fmt.Sprint(ips[0], "/", records[0].Port)
		}
	}
	return ""
}

// check waits until rows are committed again. Then the database must have every row that was ever
// confirmed, except the lost server's, and must be open to its own tenant alone.
func (p *postgres) check(after string) {
	t := p.t
	confirmed := p.awaitNotes("a/writer", 20)
	kept := slices.DeleteFunc(slices.Clone(confirmed), func(row string) bool { return strings.HasSuffix(row, "@"+p.lost) })
	stored := strings.Fields(p.a.runTask("a", "s4", p.bin+"/psql -h db.a.meros -U app -d postgres -Atc 'select entry from written'"))
	missing := slices.DeleteFunc(slices.Clone(kept), func(row string) bool { return slices.Contains(stored, row) })
	require.Empty(t, missing, "rows lost after %s", after)

	var address string
	home := p.volume().Hostname
	p.await("the database is published on "+home, func() bool {
		address = p.address(t.Context())
		return strings.HasPrefix(address, shopcluster.IP(home)+"/")
	})
	for _, slave := range []string{home, "s4"} {
		for role, want := range map[string]string{"a": "open\nopen\n", "b": "closed\nclosed\n"} {
			require.Equal(t, want, p.tenant(role).runTask(role, slave, probe+"probe db.a.meros/5432; probe "+address), "tenant %s on %s after %s", role, slave, after)
		}
	}
	var tries []string
	p.await("the stranger has tried "+address, func() bool {
		tries = p.awaitNotes("b/stranger", 1)
		return slices.ContainsFunc(tries, func(try string) bool { return strings.HasSuffix(try, "@"+address) })
	})
	require.NotContains(t, strings.Join(tries, " "), "open@", "after %s", after)
	t.Logf("after %s, on %s: %d rows confirmed, %d of them by the lost server; the stranger has tried %d times",
		after, home, len(confirmed), len(confirmed)-len(kept), len(tries))
}

// probeFromOutside tries every address that the database has had, until the test ends. It lists them in a file.
func (p *postgres) probeFromOutside(file string) {
	t := p.t
	var probing sync.WaitGroup
	var known []string
	tries := 0
	t.Cleanup(func() {
		probing.Wait()
		assert.NotZero(t, tries)
		t.Logf("the outside host has tried %d times, at %q", tries, known)
	})
	conn, err := shopcluster.Dial(p.Outside, "tcp4", shopcluster.IP(p.volume().Hostname)+":5051")
	require.NoError(t, err, "the outside host reaches the slave")
	require.NoError(t, conn.Close())
	probing.Go(func() {
		for pace := time.Tick(200 * time.Millisecond); t.Context().Err() == nil; <-pace {
			if address := p.address(t.Context()); address != "" && !slices.Contains(known, address) {
				known = append(known, address)
				assert.NoError(t, os.WriteFile(file+".new", []byte(strings.Join(known, "\n")), 0o644))
				assert.NoError(t, os.Rename(file+".new", file))
			}
			for _, address := range known {
				ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
				conn, err := p.Outside.DialContext(ctx, "tcp4", strings.Replace(address, "/", ":", 1))
				cancel()
				if tries++; err == nil {
					t.Errorf("the outside host has connected to %s", address)
					_ = conn.Close()
				}
			}
		}
	})
}
