package slave

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/proto/transport/memtransport"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/isolation/isolationtest"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
	"github.com/meros-project/meros/slave/internal/workdir"
)

// A declaringRunner is a scripted runner that the slave takes for a real one.
type declaringRunner struct {
	isolationtest.Runner
	features []isolation.Feature
	owner    func() (*isolation.User, error)
	script   isolationtest.Script
	specs    chan *isolation.Spec
}

func declaring(features ...isolation.Feature) *declaringRunner {
	r := &declaringRunner{features: features, specs: make(chan *isolation.Spec, 10), owner: func() (*isolation.User, error) { return nil, nil }}
	r.OnStart = func(spec *isolation.Spec) isolationtest.Script {
		r.specs <- spec
		return r.script
	}
	return r
}

func (r *declaringRunner) Enforces() []isolation.Feature                  { return r.features }
func (r *declaringRunner) Owner(*isolation.Spec) (*isolation.User, error) { return r.owner() }

// startWithRunners returns the slave's configuration, for a restart, and what it has announced.
func startWithRunners(t *testing.T, cfg Config) (*scriptedMaster, *runningSlave, Config, offer.Support) {
	network := memtransport.New()
	m := newMaster(t, network, "master:5050", 1)
	cfg.WorkDir, cfg.Masters, cfg.Network = workDir(t), []string{"master:5050"}, network
	cfg.Resources, cfg.SkipTrialLaunch = resource.Must("cpus:1;mem:64;disk(db):64"), true
	s := startSlave(t, cfg)
	<-s.Ready()
	return m, s, cfg, take(t, "a registration", m.register).(*message.SlaveRegister).Program.Support()
}

func TestCustomRunner_GetsOnlyWhatItDeclares(t *testing.T) {
	t.Parallel()
	runner := declaring(isolation.FeatureHostname)
	m, _, _, support := startWithRunners(t, Config{Runner: runner})
	for id, edit := range map[offer.TaskID]func(*offer.Task){
		"image":   func(t *offer.Task) { t.Image = &offer.Image{Reference: "alpine"} },
		"network": func(t *offer.Task) { t.Network = offer.NetworkNone },
		"volume":  func(t *offer.Task) { t.Volumes = []offer.Volume{{HostPath: "/etc", ContainerPath: "etc"}} },
		"outputs": func(t *offer.Task) { t.Files = &offer.Files{Outputs: []string{"a"}} },
		"signal":  func(t *offer.Task) { t.StopSignal = 2 },
		"runner":  func(t *offer.Task) { t.Runner = "wasm" },
	} {
		task := command(id, "x")
		edit(&task)
		require.NotZero(t, support.Missing(task.Needs()), "the masters must keep %s away", id)
		m.send(launch(task))
		require.Equal(t, offer.ReasonUnsupported, m.state(id, offer.Failed).Reason, id)
	}
	named := command("named", "x")
	named.Hostname = "box"
	m.send(launch(named))
	m.state("named", offer.Running)
	spec := take(t, "a start", runner.specs)
	require.Equal(t, named.ID, spec.Task)
	require.FileExists(t, filepath.Join(spec.Sandbox, "stdout"))
}

func TestCustomRunner_WithoutADeclaration(t *testing.T) {
	t.Parallel()
	runner := declaring()
	m, _, _, _ := startWithRunners(t, Config{Runner: struct{ isolation.Runner }{runner}})
	m.send(onVolume("volume", "x", volumeAt(t, m)("data", false)))
	require.Contains(t, m.state("volume", offer.Failed).Message, "takes persistent volumes")

	task := command("image", "x")
	task.Image = &offer.Image{Reference: "alpine"}
	m.send(launch(task))
	m.state("image", offer.Running)
	entries, err := os.ReadDir(take(t, "a start", runner.specs).Sandbox)
	require.NoError(t, err)
	require.Empty(t, entries)
	m.awaitProblem("runner-undeclared")
}

func TestCustomRunner_Volumes(t *testing.T) {
	t.Parallel()
	links, mounts := declaring(isolation.FeaturePersistentVolumes), declaring(isolation.FeatureVolumes)
	cfg := Config{Runner: links, Runners: map[string]isolation.Runner{"mounts": mounts}}
	cfg.Namespace.HostPaths = []string{t.TempDir()}
	m, _, cfg, _ := startWithRunners(t, cfg)
	dir, volume := filepath.Join(cfg.WorkDir, "volumes/roles/db/v-1"), volumeAt(t, m)("data", false)

	m.send(onVolume("linked", "x", volume))
	m.state("linked", offer.Running)
	spec := take(t, "a start", links.specs)
	target, err := os.Readlink(filepath.Join(spec.Sandbox, "data"))
	require.NoError(t, err)
	require.Equal(t, dir, target)
	links.Exit(spec.Container, offer.Exit{})
	m.state("linked", offer.Finished)

	mounted := onVolume("mounted", "x", volume)
	mounted.Tasks[0].Runner = "mounts"
	m.send(mounted)
	m.state("mounted", offer.Running)
	require.Equal(t, dir, take(t, "a start", mounts.specs).Mounts[0].Source)

	allowed := cfg.Namespace.HostPaths[0]
	require.NoError(t, os.Symlink("/etc", allowed+"/link"))
	for id, path := range map[offer.TaskID]string{"outside": "/etc", "link": allowed + "/link"} {
		task := command(id, "x")
		task.Runner, task.Volumes = "mounts", []offer.Volume{{HostPath: path, ContainerPath: "host"}}
		m.send(launch(task))
		require.Equal(t, offer.ReasonForbidden, m.state(id, offer.Failed).Reason)
	}

	require.NoError(t, os.MkdirAll(allowed+"/a/v1", 0o755))
	for name, c := range map[string]struct {
		target string
		want   offer.State
	}{"inside": {"v1", offer.Running}, "above": {"..", offer.Failed}} {
		require.NoError(t, os.Symlink(c.target, allowed+"/a/"+name))
		task := command(offer.TaskID(name), "x")
		task.Runner = "mounts"
		task.Volumes = []offer.Volume{{HostPath: allowed + "/a/" + name, HostRoot: allowed + "/a", ContainerPath: "host"}}
		m.send(launch(task))
		m.state(task.ID, c.want)
	}
}

func TestCustomRunner_Owner(t *testing.T) {
	t.Parallel()
	runner := declaring()
	owners := make(chan error, 2)
	runner.owner = func() (*isolation.User, error) { return &isolation.User{UID: 54321, GID: 54321}, <-owners }
	m, _, _, _ := startWithRunners(t, Config{Runner: runner})
	owners <- errors.New("no such user")
	m.send(launch(command("refused", "x")))
	require.Contains(t, m.state("refused", offer.Failed).Message, "no such user")

	owners <- nil
	m.send(launch(command("t", "x")))
	if os.Geteuid() != 0 {
		require.Contains(t, m.state("t", offer.Failed).Message, "without root")
		return
	}
	sandbox := take(t, "a start", runner.specs).Sandbox
	for _, path := range []string{sandbox, sandbox + "/stderr"} {
		st, err := os.Stat(path)
		require.NoError(t, err)
		uid, _ := workdir.OwnerOf(st)
		require.Equal(t, 54321, uid, path)
	}
}

// The slave's loop goes on while a container is prepared.
func TestCustomRunner_CallsDuringPreparation(t *testing.T) {
	t.Parallel()
	runner := declaring(isolation.FeatureLease)
	asked, proceed := make(chan struct{}, 2), make(chan struct{})
	runner.owner = func() (*isolation.User, error) {
		asked <- struct{}{}
		<-proceed
		return nil, nil
	}
	m, s, _, _ := startWithRunners(t, Config{Runner: runner})
	custom := s.runners.own.(*customRunner)
	containers := map[offer.TaskID]string{}
	for _, id := range []offer.TaskID{"killed", "renewed"} {
		m.send(launch(command(id, "x")))
		take(t, "the preparation", asked)
	}
	for _, spec := range s.live.all("") {
		containers[spec.Task] = spec.Container
	}
	custom.Renew(containers["renewed"], time.Second)
	custom.Renew(containers["renewed"], time.Hour)
	m.send(&message.Kill{Framework: "f-1", Task: "killed"})
	testenv.Eventually(t, "the kill has arrived", func() bool {
		custom.mu.Lock()
		defer custom.mu.Unlock()
		return custom.pending[containers["killed"]].killed
	})
	close(proceed)
	spec := take(t, "a start", runner.specs)
	require.Equal(t, offer.TaskID("renewed"), spec.Task)
	require.Equal(t, time.Hour, spec.LeaseUntil)
	testenv.Eventually(t, "the killed task has ended", func() bool { return len(s.live.all(containers["killed"])) == 0 })
	require.Zero(t, runner.Starts(containers["killed"]))
}

func TestNamedRunner_KeepsItsTasksAcrossRestarts(t *testing.T) {
	t.Parallel()
	named := declaring(isolation.FeatureFiles)
	named.script.Hold = true
	m, s, cfg, support := startWithRunners(t, Config{Runners: map[string]isolation.Runner{"wasm": named}, Isolators: []string{"process"}})
	task := command("t", "x")
	task.Runner = "wasm"
	require.Zero(t, support.Missing(task.Needs()))
	m.send(launch(task))
	spec := take(t, "a start", named.specs)
	require.NoError(t, os.WriteFile(spec.Sandbox+"/work", nil, 0o644))
	m.send(launch(command("process", "exit 3")))
	m.state("process", offer.Running)
	require.Equal(t, 3, m.state("process", offer.Failed).Exit.Code)
	s.stop()

	without := cfg
	without.Runners = nil
	require.ErrorContains(t, take(t, "the end of Run", startSlave(t, without).done), `Runners lacks "wasm", under which task t may still run`)

	named.Release(spec.Container) // it starts while the slave is down
	s = startSlave(t, cfg)
	m.state("t", offer.Running)
	require.FileExists(t, spec.Sandbox+"/work", "the sandbox is not prepared again")
	s.stop()

	s = startSlave(t, cfg)
	<-s.Ready()
	m.send(&message.Kill{Framework: "f-1", Task: "t"})
	testenv.Eventually(t, "the named runner has got the kill", func() bool { return len(named.Running()) == 0 })
	require.Empty(t, named.specs, "it has started once")
}

// A custom runner has no supervisors, and its containers may end with the slave.
func TestCustomRunner_RestartLosesNoSupervisor(t *testing.T) {
	t.Parallel()
	m, s, cfg, _ := startWithRunners(t, Config{Runner: declaring()})
	m.send(launch(command("t", "x")))
	m.state("t", offer.Running)
	s.stop()

	cfg.Runner = declaring()
	s = startSlave(t, cfg)
	m.state("t", offer.Gone)
	s.report.SetProblem(offer.Problem{Code: "later", Message: "follows any report of the task's end"})
	m.awaitProblem("later")
	for _, p := range m.pong.Load().Problems {
		require.NotEqual(t, "slave-supervisor-lost", p.Code)
	}
}

func TestConfig_Runners(t *testing.T) {
	for says, runners := range map[string]map[string]isolation.Runner{`runner "A": is not a valid name`: {"A": declaring()}, `Runners["a"] is nil`: {"a": nil}} {
		require.ErrorContains(t, Config{WorkDir: "w", Masters: []string{"m:1"}, Runners: runners}.Validate(), says)
	}
}
