//go:build integration

package clocks

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/internal/testutil/vm"
	"github.com/meros-project/meros/master/client"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access/pki"
	"github.com/meros-project/meros/offer/resource"
	"github.com/meros-project/meros/slave"
)

const (
	day                         = 24 * time.Hour
	masterAddress, slaveAddress = "127.0.0.1:5050", "127.0.0.1:5051"
)

func TestMain(m *testing.M) {
	vm.Main()
	slave.Supervise(nil)
	os.Exit(m.Run())
}

// A cluster is a master with a durable launcher, and a slave.
type cluster struct {
	t     *testing.T
	dir   string
	token string // for the slave's first start
	own   *pki.Credentials
	jobs  *launcher.Launcher
	stop  func()
}

func (c *cluster) start() {
	ctx, cancel := context.WithCancel(c.t.Context())
	var nodes sync.WaitGroup
	c.stop = func() { cancel(); nodes.Wait() }
	c.t.Cleanup(c.stop)
	open := func(name, token string, cfg meros.Config) (*meros.Node, *pki.Credentials) {
		var err error
		cfg.Dir = filepath.Join(c.dir, name)
		cfg.Logger = slog.New(slog.NewTextHandler(c.t.Output(), &slog.HandlerOptions{Level: slog.LevelWarn}))
		cfg.Credentials, err = pki.Open(ctx, pki.Config{Dir: cfg.Dir + "-pki", Address: cfg.Listen, Token: token, Logger: cfg.Logger})
		require.NoError(c.t, err)
		node, err := meros.New(cfg)
		require.NoError(c.t, err)
		return node, cfg.Credentials
	}
	leader, own := open("master", "", meros.Config{Listen: masterAddress, NoSlave: true, NoConsole: true})
	jobs, err := launcher.New(launcher.Config{Store: store.InCluster()})
	require.NoError(c.t, err)
	require.NoError(c.t, leader.Register("jobs", jobs.Serve))
	nodes.Go(func() { assert.NoError(c.t, leader.Run(ctx)) })
	worker, _ := open("slave", c.token, meros.Config{Listen: slaveAddress, NoMaster: true, Masters: []string{masterAddress},
		Slave: slave.Config{Resources: resource.Must("cpus:1;mem:256"), MinFreeDisk: 1}})
	nodes.Go(func() { assert.NoError(c.t, worker.Run(ctx)) })
	c.own = own
	c.jobs = jobs
	c.token = ""
}

func job(id, command string) launcher.Task {
	return launcher.Task{Task: offer.Task{ID: offer.TaskID(id), Command: &offer.Command{Shell: true, Value: command},
		Resources: resource.Must("cpus:0.1;mem:32"), MaxCompletion: time.Hour}}
}

// requireWorks runs a job, looks at the two earlier ones, and has root on the master regain access.
func (c *cluster) requireWorks(step string) {
	ctx, cancel := context.WithTimeout(c.t.Context(), time.Minute)
	defer cancel()
	result, err := c.jobs.Do(ctx, job(step, "sleep 2")) // longer than a leader takes to store the time
	require.NoError(c.t, err, step)
	require.Equal(c.t, offer.Finished, result.State, "%s: %s", step, result.Message)
	for id, state := range map[string]string{"first": "succeeded", "long": "running"} {
		j, err := c.jobs.Inspect(ctx, id)
		require.NoError(c.t, err, step)
		require.EqualValues(c.t, state, j.State, step)
	}
	_, err = pki.RecoverAdmin(ctx, filepath.Join(c.dir, "master-pki"), "admin")
	require.NoError(c.t, err, step)
}

func (c *cluster) awaitProblem(code string) {
	api, err := client.New(client.Config{Masters: []string{masterAddress}, TLS: c.own.TLS()})
	require.NoError(c.t, err)
	testenv.Eventually(c.t, code, func() bool {
		list, err := api.Problems(c.t.Context())
		require.NoError(c.t, err)
		return slices.ContainsFunc(list, func(p client.ClusterProblem) bool { return p.Code == code })
	})
}

func TestWrongClocksInVM(t *testing.T) {
	if !vm.Inside() {
		vm.Run(t, "^TestWrongClocksInVM$")
		return
	}
	stepClock := func(by time.Duration) {
		require.NoError(t, syscall.Settimeofday(new(syscall.NsecToTimeval(time.Now().Add(by).UnixNano()))))
	}
	c := &cluster{t: t, dir: testenv.WorkDir(t)}
	tokens, err := pki.Init(pki.InitConfig{Dir: filepath.Join(c.dir, "master-pki"), Address: masterAddress, Groups: []string{"framework"}})
	require.NoError(t, err)
	c.token = tokens.Slave
	c.start()
	require.NoError(t, c.jobs.Enqueue(t.Context(), job("long", "sleep 3000")))
	c.requireWorks("first")
	restart := func(step string, by time.Duration) {
		c.stop()
		stepClock(by)
		c.start()
		c.requireWorks(step)
	}

	restart("ahead", 25*day)
	restart("corrected", -25*day)
	c.awaitProblem("clock-behind")
	restart("absent", 60*day)
	c.awaitProblem("clock-gap")

	for _, by := range []time.Duration{90 * day, -90 * day, -20 * day, 20 * day} {
		stepClock(by)
		c.requireWorks("step" + by.String())
		c.awaitProblem("clock-stepped")
	}
	restart("last", 0)
	require.NoError(t, c.jobs.Cancel(t.Context(), "long"))
	_, err = c.jobs.Wait(t.Context(), "long")
	require.NoError(t, err)
}
