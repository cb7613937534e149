package slave

import (
	"log/slog"
	"math"
	"net/netip"
	"runtime"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/proto/transport/memtransport"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/isolation/fetch"
	"github.com/meros-project/meros/isolation/isolationtest"
	"github.com/meros-project/meros/isolation/process"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

func TestConfigDetectResources(t *testing.T) {
	t.Parallel()
	detect := func(resources string, names ...string) resource.Resources {
		r, err := Config{WorkDir: t.TempDir(), Resources: resource.Must(resources), DetectResources: names}.detectResources()
		require.NoError(t, err)
		return r
	}
	require.Len(t, detect(""), 4)
	require.Equal(t, "mem:64", detect("mem:64").String(), "Resources alone is exact")
	require.Equal(t, "mem:64;ports:[31000-32000]", detect("mem:64", "ports").String())
	require.Equal(t, resource.Resources{resource.NewScalar("cpus", resource.Units(int64(runtime.NumCPU())))}, detect("", "cpus"))
}

func TestConfigRefusesWhatCouldNeverWork(t *testing.T) {
	t.Parallel()
	extra := isolation.Chain{&isolationtest.Isolator{}}
	for want, change := range map[string]func(*Config){
		`DetectResources[0] is "gpus"`: func(c *Config) { c.DetectResources = []string{"gpus"} },
		"which Resources has too":      func(c *Config) { c.DetectResources, c.Resources = []string{"mem"}, resource.Must("mem:1") },
		"Attributes[0].Text":           func(c *Config) { c.Attributes = []offer.Attribute{{Name: "rack", Text: "a\nb"}} },
		"Attributes[0].Name is empty":  func(c *Config) { c.Attributes = []offer.Attribute{{Text: "a"}} },
		"Hostname":                     func(c *Config) { c.Hostname = "a\tb" },
		"ExtraIsolators is set":        func(c *Config) { c.ExtraIsolators, c.Runner = extra, &isolationtest.Runner{} },
		"Bridge.Subnet is set": func(c *Config) {
			c.Isolators, c.Bridge.Subnet = []string{"process"}, netip.MustParsePrefix("172.30.0.0/16")
		},
		"isolation[0]: is nil":     func(c *Config) { c.ExtraIsolators = isolation.Chain{nil} },
		"a second isolator":        func(c *Config) { c.ExtraIsolators, c.Isolation = extra, extra },
		"like a built-in isolator": func(c *Config) { c.ExtraIsolators = isolation.Chain{process.New(process.Config{})} },
	} {
		cfg := Config{WorkDir: "w", Masters: []string{"master:5050"}}
		change(&cfg)
		require.ErrorContains(t, cfg.Validate(), want)
	}
}

func TestIsolatorsAreAlwaysLogged(t *testing.T) {
	t.Parallel()
	fake := &isolationtest.Isolator{Log: &isolationtest.Log{}}
	for want, cfg := range map[string]Config{
		"isolators=process,disk,fake": {Isolators: []string{"process", "disk"}, ExtraIsolators: isolation.Chain{fake}},
		"cpu and memory limits: Config.Isolation replaces": {
			Isolation: isolation.Chain{process.New(process.Config{}), fake}},
	} {
		network, log := memtransport.New(), &lines{}
		newMaster(t, network, "master:5050", 1)
		cfg.WorkDir, cfg.Masters, cfg.Network, cfg.Logger = workDir(t), []string{"master:5050"}, network, slog.New(slog.NewTextHandler(log, nil))
		s := startSlave(t, cfg)
		<-s.Ready()
		s.stop()
		require.Len(t, log.with(want), 1, log.with("isolators="))
	}
}

func TestExtraIsolatorsKeepTheMemoryLimit(t *testing.T) {
	t.Parallel()
	testenv.Root(t)
	network, log := memtransport.New(), &isolationtest.Log{}
	m := newMaster(t, network, "master:5050", 1)
	s := startSlave(t, Config{WorkDir: workDir(t), Masters: []string{"master:5050"}, Network: network,
		ExtraIsolators: isolation.Chain{&isolationtest.Isolator{Log: log}}})
	<-s.Ready()
	m.send(launch(sized(command("t-1", eater+"; exec sleep 1000"), "cpus:1;mem:32")))
	m.state("t-1", offer.Running)
	require.Equal(t, offer.ReasonContainerLimitationMemory, m.state("t-1", offer.Failed).Reason)
	s.stop()
	require.Contains(t, log.Take()[1], "fake prepare")
}

// Each Config runs a task, idles past every timer of the slave, and runs another.
func TestConfigSpecialValues(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	const forever = time.Duration(math.MaxInt64)
	for name, cfg := range map[string]Config{
		"defaults": {},
		"none":     {Listen: "none", ReadySupervisors: -1, OutputFiles: -1, DiskHeadroom: -1, Fetch: fetch.Config{Cache: "none"}},
		"least": {DiskHeadroom: 1, SandboxAge: 1, CompactBytes: 1, MaxTasks: 1, MaxProbes: 1, OutputBytes: offer.MinOutputBytes,
			ExecutorRegistrationTimeout: 1, ExecutorReregistrationTimeout: 1, ExecutorShutdownGrace: 1, StopTimeout: 1, Leave: true},
		"most": {SandboxAge: forever, CollectEvery: forever, PingTimeout: forever, StopTimeout: forever, CompactBytes: math.MaxInt64,
			MaxTasks: math.MaxInt, MaxProbes: math.MaxInt, DiskHeadroom: -1, Leave: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				network := memtransport.New()
				m := newMaster(t, network, "master:5050", 1)
				var err error
				cfg.Executors, err = network.Listen(t.Context(), "executors:1")
				require.NoError(t, err)
				cfg.WorkDir, cfg.Masters, cfg.Network = workDir(t), []string{"master:5050"}, network
				cfg.Runner = &isolationtest.Runner{OnStart: func(*isolation.Spec) isolationtest.Script { return isolationtest.Script{Exit: &offer.Exit{}} }}
				s := startSlave(t, cfg)
				<-s.Ready()
				for _, id := range []offer.TaskID{"before", "after"} {
					m.send(launch(command(id, "true")))
					m.state(id, offer.Running)
					m.state(id, offer.Finished)
					time.Sleep(20 * time.Minute)
				}
				s.stop()
			})
		})
	}
}

func TestConfigSandboxAgeDoesNotOverflow(t *testing.T) {
	t.Parallel()
	require.Greater(t, Config{SandboxAge: math.MaxInt64, DiskHeadroom: -1}.sandboxAge(0), 100*365*24*time.Hour)
}
