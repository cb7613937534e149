//go:build integration

package aging

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/internal/auth/ca"
	"github.com/meros-project/meros/internal/auth/taskcred"
	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/isolation/isolationtest"
	"github.com/meros-project/meros/master/pool"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
	"github.com/meros-project/meros/slave"
)

// A worker is a node with a slave. A task whose command has "serve" runs until it is killed, one with
// "fail" fails, and any other succeeds.
type worker struct {
	*node
	name   string
	runner *isolationtest.Runner
	// principalToken is that of the last task with a principal.
	principalToken atomic.Value
}

func (c *cluster) startWorker(name, token, attributes string) (*worker, error) {
	w := &worker{name: name, runner: &isolationtest.Runner{}}
	w.runner.OnStart = func(spec *isolation.Spec) isolationtest.Script { return c.startTask(w, spec) }
	parsed, err := offer.ParseAttributes(attributes)
	if err != nil {
		return nil, err
	}
	executors, err := c.network.Listen(c.t.Context(), c.newAddress())
	if err != nil {
		return nil, err
	}
	address := c.newAddress()
	w.node, err = c.startNode(name, address, token, meros.Config{NoMaster: true, Slave: slave.Config{
		Hostname: name, Ephemeral: strings.HasSuffix(name, ephemeral), Attributes: parsed, Resources: resource.Must(workerSize),
		Network: c.network.From(name), Listen: address, Runner: w.runner, Executors: executors,
		DiskHeadroom: -1, MinFreeDisk: -1}})
	return w, err
}

// ephemeral ends the name of such a worker.
const ephemeral = "-spot"

const workerSize = "cpus:4;mem:4096;disk:4096;ports:[31000-31099]"

func (c *cluster) startTask(w *worker, spec *isolation.Spec) isolationtest.Script {
	for _, v := range spec.Environment {
		if v.Name == taskcred.TokenVariable {
			w.principalToken.Store(v.Value)
		}
	}
	line := spec.Command.Value
	c.mu.Lock()
	defer c.mu.Unlock()
	c.started = append(c.started, line)
	switch {
	case strings.Contains(line, "serve"):
		return isolationtest.Script{}
	case strings.Contains(line, "fail"):
		return isolationtest.Script{Exit: &offer.Exit{Code: 1}}
	}
	return isolationtest.Script{Exit: &offer.Exit{}}
}

func (c *cluster) takeStarted() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	started := c.started
	c.started = nil
	slices.Sort(started)
	return started
}

func (c *cluster) awaitStart(command string) {
	c.t.Helper()
	c.await("the start of "+command, func() bool { return slices.Contains(c.takeStarted(), command) })
}

// join returns a worker once it has registered.
func (c *cluster) join(name, token, attributes string) *worker {
	c.t.Helper()
	w, err := c.startWorker(name, token, attributes)
	require.NoError(c.t, err)
	c.awaitReady(w.node)
	return w
}

// powerOff ends a worker without a word to the master.
func (c *cluster) powerOff(w *worker) {
	c.network.Cut(w.name, "127.0.0.1")
	c.network.Reset(w.name, "127.0.0.1")
	assert.NoError(c.t, w.stop())
}

// certifyTask gets a certificate for the worker's last task with a principal, as its slave would.
func (c *cluster) certifyTask(w *worker) {
	token, _ := w.principalToken.Load().(string)
	encoded, _, _ := strings.Cut(token, ".")
	claim, err := base64.RawURLEncoding.DecodeString(encoded)
	require.NoError(c.t, err)
	var q taskcred.Question
	require.NoError(c.t, json.Unmarshal(claim, &q.Claim))
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(c.t, err)
	q.CSR, err = x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{}, key)
	require.NoError(c.t, err)
	masters := ca.NewClient(w.credentials.TLS())
	defer masters.Close()
	var answer taskcred.Answer
	assert.NoError(c.t, masters.Post(c.t.Context(), []string{firstMaster}, taskcred.MasterPath, q, &answer))
	assert.NotEmpty(c.t, answer.Chain)
}

// A cloud is a provider of pools whose machines are workers.
type cloud struct {
	cluster  *cluster
	machines sync.Map // by key, each a *worker
}

func (*cloud) List(context.Context, pool.Scope) ([]pool.Machine, error) { return nil, nil }

func (p *cloud) Create(_ context.Context, r pool.Request) (pool.Machine, error) {
	w, err := p.cluster.startWorker(r.Key, r.JoinToken, r.Attributes)
	if err != nil {
		return pool.Machine{}, err
	}
	p.machines.Store(r.Key, w)
	return pool.Machine{Key: r.Key, ID: r.Key}, nil
}

func (p *cloud) Delete(_ context.Context, _ pool.Scope, m pool.Machine) error {
	if w, ok := p.machines.LoadAndDelete(m.Key); ok {
		_ = w.(*worker).stop() // it fails if it has heard that it is gone
	}
	return nil
}
