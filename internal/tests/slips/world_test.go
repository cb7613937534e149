//go:build integration

package slips

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/internal/base/dial"
	"github.com/meros-project/meros/internal/proto/transport/memtransport"
	"github.com/meros-project/meros/internal/testutil/harness"
	"github.com/meros-project/meros/internal/testutil/synccluster"
	"github.com/meros-project/meros/isolation/isolationtest"
	"github.com/meros-project/meros/master"
	"github.com/meros-project/meros/master/batch"
	"github.com/meros-project/meros/master/filestore"
	"github.com/meros-project/meros/master/pool"
	"github.com/meros-project/meros/offer/access/pki"
	"github.com/meros-project/meros/offer/resource"
	"github.com/meros-project/meros/slave"
)

const masterAddress = "127.0.0.1:1" // in memory, like every address here

// A world is a master and the slaves ash and birch, with the things that one API can change.
type world struct {
	t        *testing.T
	api      *api
	network  *memtransport.Network
	via      forwarder
	follower *meros.Node   // if via needs one
	nodes    []*meros.Node // the first has the master
	runners  []*isolationtest.Runner
	login    string            // the admin's token, if the API is secured
	values   map[string]string // of the variables, by their names with $
	log      harness.Buffer
}

// An idleCloud is the provider of pools that never get work.
type idleCloud struct{ pool.Provider }

func (idleCloud) List(context.Context, pool.Scope) ([]pool.Machine, error) { return nil, nil }

func newWorld(t *testing.T, a *api, via forwarder) *world {
	w := &world{t: t, api: a, via: via, values: map[string]string{}}
	dir, network := synccluster.MemoryDir(t), memtransport.New()
	w.network = network
	dial.Substitute = network.From("127.0.0.1").Dial
	for n, name := range []string{"ash", "birch"} {
		executors, err := network.Listen(t.Context(), fmt.Sprint("127.0.0.1:", 20+n))
		require.NoError(t, err)
		runner := &isolationtest.Runner{}
		cfg := meros.Config{Dir: filepath.Join(dir, name), Logger: slog.New(slog.NewTextHandler(&w.log, nil)),
			Slave: slave.Config{Hostname: name, Resources: resource.Must("cpus:16;mem:4096;disk:4096;ports:[31000-31099]"),
				Network: network.From("127.0.0.1"), Listen: fmt.Sprint("127.0.0.1:", 10+n), Runner: runner, Executors: executors,
				DiskHeadroom: -1, MinFreeDisk: -1}}
		switch {
		case n == 0:
			cfg.Listen = masterAddress
			cfg.Master = w.masterConfig(dir)
		case a.secured: // one node is enough
			continue
		default:
			cfg.NoMaster, cfg.Masters = true, []string{masterAddress}
		}
		if a.secured {
			w.secure(&cfg)
		}

		w.nodes, w.runners = append(w.nodes, w.start(cfg)), append(w.runners, runner)
	}
	if via == follower || via == standby {
		w.startFollower(dir)
	}
	a.fill(w)
	settle()
	return w
}

func (w *world) masterConfig(dir string) master.Config {
	cfg := master.Config{Network: w.network, MesosCompat: true, Providers: map[string]pool.Provider{"cloud": idleCloud{}}}
	if w.api.prefix == batchJobs {
		cfg.Batch = batch.New()
	}
	if w.api.name == "master-files" { // two masters need a shared store
		cfg.Files = filestore.Dir(filepath.Join(dir, "files"))
	}
	return cfg
}

func (w *world) start(cfg meros.Config) *meros.Node {
	node, err := meros.New(cfg)
	require.NoError(w.t, err)
	running := synccluster.Start(w.t.Context(), node.Run)
	w.t.Cleanup(func() { _ = running.Stop() }) // one that was removed has failed
	select {
	case <-node.Ready():
	case <-time.After(time.Minute):
		w.t.Fatalf("the node in %s is not ready:\n%s", cfg.Dir, &w.log)
	}
	return node
}

func (w *world) secure(cfg *meros.Config) {
	dir := filepath.Join(cfg.Dir, "pki")
	_, err := pki.Init(pki.InitConfig{Dir: dir, Address: masterAddress, Groups: []string{"master", "framework"}})
	require.NoError(w.t, err)
	cfg.NoSlave, cfg.Slave = true, slave.Config{}
	cfg.Credentials, err = pki.Open(w.t.Context(), pki.Config{Dir: dir, Address: masterAddress})
	require.NoError(w.t, err)
}

// settle lets enough virtual time pass for a request to have all its effects.
func settle() { time.Sleep(4 * time.Second) }

var variable = regexp.MustCompile(`\$[A-Z]+`)

func (w *world) expand(text string) string {
	return variable.ReplaceAllStringFunc(text, func(name string) string {
		require.Contains(w.t, w.values, name)
		return w.values[name]
	})
}

// send passes a request to the master's node, or to a slave for the prefixes "ash" and "birch".
func (w *world) send(prefix string, r request) (status int, body string) {
	handler := w.nodes[0].Handler()
	if n := slices.Index([]string{"ash", "birch"}, prefix); n >= 0 {
		if w.nodes[n].Slave() == nil {
			return 503, ""
		}
		handler, prefix = w.nodes[n].Slave().Handler(), ""
	}
	return w.sendTo(handler, prefix, r)
}

func (w *world) sendTo(handler http.Handler, prefix string, r request) (status int, body string) {
	ctx, cancel := context.WithTimeout(w.t.Context(), 5*time.Second) // it ends streams
	defer cancel()
	in := httptest.NewRequestWithContext(ctx, r.method, "http://"+masterAddress+prefix+w.expand(r.target()), strings.NewReader(w.expand(r.body)))
	in.RemoteAddr = "127.0.0.1:99"
	in.Header.Set("Content-Type", "application/json")
	if w.login != "" {
		in.Header.Set("Authorization", "Bearer "+w.login)
	}
	out := httptest.NewRecorder()
	handler.ServeHTTP(out, in)
	return out.Code, out.Body.String()
}

// must sends requests that succeed, and returns the last answer.
func (w *world) must(prefix string, lines ...string) (body string) {
	w.t.Helper()
	for _, line := range lines {
		var status int
		status, body = w.send(prefix, parseRequest(line))
		require.Less(w.t, status, 300, "%s: %s", line, body)
	}
	return body
}

// learn sets a variable to the first group of a pattern.
func (w *world) learn(name, text, pattern string) {
	w.t.Helper()
	match := regexp.MustCompile(pattern).FindStringSubmatch(text)
	require.NotNil(w.t, match, "%s is not in %s", pattern, text)
	w.values[name] = match[1]
}

// A probe finds things in an answer: the objects that have the field key. The other fields are their state.
type probe struct {
	prefix, path, key string
	fields            []string
}

// observe returns the state of each thing.
func (w *world) observe() map[string]string {
	state := map[string]string{}
	for n, runner := range w.runners {
		for task, container := range runner.Running() {
			state[fmt.Sprint("process on slave ", n, " ", task, " ", container)] = ""
		}
	}
	for _, p := range w.api.probes {
		_, body := w.send(p.prefix, parseRequest("GET "+p.path))
		if p.key == "" {
			state[p.path] = body
			continue
		}
		var answer any
		_ = json.Unmarshal([]byte(body), &answer) // without an answer, all its things count as removed
		p.collect(answer, state)
	}
	return state
}

func (p probe) collect(value any, state map[string]string) {
	switch v := value.(type) {
	case []any:
		for _, member := range v {
			p.collect(member, state)
		}
	case map[string]any:
		if v[p.key] == nil {
			for _, member := range v {
				p.collect(member, state)
			}
			return
		}
		name := fmt.Sprint(p.prefix, p.path, " ", v[p.key])
		state[name] = ""
		for _, field := range p.fields {
			state[name] += fmt.Sprint(v[field], " ")
		}
	}
}

var random = regexp.MustCompile(`[0-9a-f]{8}[0-9a-f-]*|~\w{10}`)

// changes describes the difference of two states, in words that are the same in each world.
func changes(before, after map[string]string) (all []string) {
	note := func(verb, name string) { all = append(all, verb+" "+random.ReplaceAllString(name, "*")) }
	for name, was := range before {
		if is, there := after[name]; !there {
			note("removes", name)
		} else if is != was {
			note("changes", name)
		}
	}
	for name := range after {
		if _, there := before[name]; !there {
			note("adds", name)
		}
	}
	slices.Sort(all)
	return all
}
