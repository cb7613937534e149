package slave

import (
	"cmp"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/meros-project/meros/internal/core/slavecore"
	"github.com/meros-project/meros/internal/proto/files"
	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/slave/internal/workdir"
)

// containerSpec builds the spec for a Start effect, and records the container as live.
func (s *Slave) containerSpec(e *slavecore.Start) *isolation.Spec {
	spec := &isolation.Spec{Container: e.Container, Framework: e.Framework.ID, Role: e.Role, Resources: e.Resources, Limits: e.Limits,
		User: e.Framework.User, Tied: e.Framework.NoCheckpoint, Borrowed: e.Borrowed}
	if t := e.Task; t != nil {
		spec.Task, spec.Name = t.ID, t.Name
		spec.Command, spec.Function, spec.Data, spec.Limits, spec.Image = t.Command, t.Function, t.Data, t.Limits, t.Image
		spec.Network, spec.Ports, spec.Volumes = t.Network, t.Ports, t.Volumes
		spec.Streams, spec.Hostname = t.Streams, t.Hostname
		spec.WorkingDir, spec.Rlimits, spec.ShmSize = t.WorkingDir, t.Rlimits, t.ShmSize
		spec.Resolver, spec.StopSignal = t.Resolver, t.StopSignal
		spec.DiskIO = t.DiskIO
		spec.Runner = t.Runner
		if t.Private() {
			spec.Access = t.Discovery.Access
		}
		if e.Group != "" {
			spec.Group = &isolation.Group{ID: e.Group, Resources: e.Beside, Shared: t.ShareCgroups}
		}
		spec.Sandbox = s.sandbox(e.Framework.ID, "tasks", string(t.ID))
		s.fileStore.Expect(e.Container, spec.Sandbox, t.Files)
		s.live.graces.expect(e.Container, t.Kill.Duration())
		spec.Lease = t.Lease
		if t.Lease > 0 {
			spec.LeaseUntil = s.leases.until(e.Renewal, t.Lease)
		}
	}
	if x := e.Executor; x != nil {
		spec.Executor, spec.Name, spec.Command, spec.Image = x.ID, x.Name, x.Command, x.Image
		spec.Function, spec.Network, spec.Volumes, spec.Hostname = x.Function, x.Network, x.Volumes, x.Hostname
		spec.Sandbox = s.sandbox(e.Framework.ID, "executors", string(x.ID))
		s.live.graces.expect(e.Container, cmp.Or(x.ShutdownGrace, s.cfg.ExecutorShutdownGrace))
	}
	spec.Shared = s.sharedDir(e.Framework.ID, spec.Volumes)
	if spec.Command != nil && spec.Command.User != "" {
		spec.User = spec.Command.User
	}
	spec.Environment = append(s.environment(e, spec.Sandbox), s.hostVariable(spec)...)
	if spec.Function != "" {
		spec.Environment = append(spec.Environment, s.zoneVariable()...)
	}
	if spec.Function != "" && s.executors.dir != "" {
		spec.Environment = append(spec.Environment, s.fileVariables(e, spec.Image)...)
	}
	if t := e.Task; t != nil && t.Principal.Name != "" {
		spec.Principal = t.Principal.Name
		spec.Environment = append(spec.Environment, taskCredentials{s}.variables(e, spec.User)...)
	}
	spec.ResolveSecrets = s.secretResolver(spec, e)
	s.live.add(spec)
	s.live.recordShared(spec)
	return spec
}

// hostVariable repeats the HOST of a task with an image if it is this slave's name. That changes no
// environment. It lets the image isolator distinguish Marathon's HOST from one that the user chose.
func (s *Slave) hostVariable(spec *isolation.Spec) []offer.Variable {
	host := offer.Variable{Name: "HOST", Value: s.cfg.Hostname}
	if spec.Image == nil || spec.Command == nil || !slices.Contains(spec.Command.Environment, host) {
		return nil
	}
	return []offer.Variable{host}
}

// zoneVariable returns the node's TZ for a function, which then reckons dates as the rest of its program
// does. Spec.Environment would override FunctionEnvironment, so the variable is left out if that has one.
func (s *Slave) zoneVariable() []offer.Variable {
	zone, isSet := os.LookupEnv("TZ") // empty means UTC, and unset means /etc/localtime
	if !isSet || slices.ContainsFunc(s.cfg.FunctionEnvironment, func(v offer.Variable) bool { return v.Name == "TZ" }) {
		return nil
	}
	return []offer.Variable{{Name: "TZ", Value: zone}}
}

// sharedDir returns Spec.Shared for a container with these volumes.
func (s *Slave) sharedDir(framework offer.FrameworkID, volumes []offer.Volume) string {
	if !slices.ContainsFunc(volumes, func(v offer.Volume) bool { return v.Shared != "" }) {
		return ""
	}
	return filepath.Clean(s.sandbox(framework, "shared", ""))
}

// environment returns the variables that describe a task or an executor to itself. The MESOS_ names
// are for programs that were written for Mesos.
func (s *Slave) environment(e *slavecore.Start, sandbox string) []offer.Variable {
	most := 8
	if e.Executor != nil {
		most = 19
	}
	env := make([]offer.Variable, 0, most)
	env = append(env, []offer.Variable{
		{Name: "MEROS_CONTAINER_ID", Value: e.Container},
		{Name: "MESOS_CONTAINER_ID", Value: e.Container},
		{Name: "MESOS_FRAMEWORK_ID", Value: string(e.Framework.ID)},
		{Name: "MESOS_SLAVE_ID", Value: string(s.core.SlaveID())},
		{Name: "MESOS_SANDBOX", Value: sandbox},
		{Name: "MESOS_DIRECTORY", Value: sandbox},
		{Name: "MESOS_ALLOCATION_ROLE", Value: e.Role},
	}...)
	if e.Task != nil {
		env = append(env, offer.Variable{Name: "MESOS_TASK_ID", Value: string(e.Task.ID)})
	}
	if e.Task != nil && e.Task.Function != "" {
		env = append(env, portVariables(e.Task.Resources.Ports())...)
	}
	if !e.Deadline.IsZero() {
		env = append(env, offer.Variable{Name: "MEROS_TASK_DEADLINE", Value: e.Deadline.UTC().Format(time.RFC3339Nano)})
	}
	if x := e.Executor; x != nil {
		checkpoint := "1"
		if e.Framework.NoCheckpoint {
			checkpoint = "0"
		}
		grace := cmp.Or(x.ShutdownGrace, s.cfg.ExecutorShutdownGrace, 5*time.Second)
		env = append(env,
			offer.Variable{Name: "MESOS_EXECUTOR_ID", Value: string(x.ID)},
			offer.Variable{Name: "MESOS_CHECKPOINT", Value: checkpoint},
			offer.Variable{Name: "MESOS_EXECUTOR_SHUTDOWN_GRACE_PERIOD", Value: milliseconds(grace)},
			offer.Variable{Name: "MEROS_EXECUTOR_SOCKET", Value: s.executors.socketPathFor(x)},
			offer.Variable{Name: "MEROS_EXECUTOR_TOKEN", Value: e.Token})
		env = append(env, s.executorAPIVariables(e)...)
	}
	return env
}

const sep = string(filepath.Separator)

// sandboxRoot caches the parent directory of the frameworks' sandboxes for a slave ID. Only the
// loop's goroutine uses it.
type sandboxRoot struct {
	of   offer.SlaveID
	root string
}

// sandbox returns the sandbox path of a task or an executor. The core has validated that each ID is
// one path element.
func (s *Slave) sandbox(framework offer.FrameworkID, kind, id string) string {
	if slave := s.core.SlaveID(); slave != s.sandboxes.of {
		s.sandboxes.of, s.sandboxes.root = slave, filepath.Join(s.workDir.Path, "slaves", string(slave), "frameworks")
	}
	return s.sandboxes.root + sep + string(framework) + sep + kind + sep + id
}

// liveContainers tracks the live containers and the directories that they use. It is safe for
// concurrent use.
type liveContainers struct {
	mu     sync.Mutex
	specs  map[string]*isolation.Spec // by container; an adopted one has only IDs and Sandbox
	shared map[string][]string        // shared directories, by container
	users  map[string]int             // user IDs, by container
	free   map[string]uint64          // the disk's free bytes when it was prepared, by container
	graces longGraces

	pageWriters atomic.Int32 // see deliverPage

	// deleting keeps sandboxes from being created while an unused directory is removed. The loop takes
	// mu, so mu must never be held while the disk can hang.
	deleting sync.RWMutex
}

func (l *liveContainers) init() {
	l.specs, l.shared = map[string]*isolation.Spec{}, map[string][]string{}
	l.users, l.free = map[string]int{}, map[string]uint64{}
	l.graces.dir = tasksUnitDir
}

func (l *liveContainers) recordFree(container string, bytes uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.free[container] = bytes
}

// freeAtStart is zero for a container of an earlier run.
func (l *liveContainers) freeAtStart(container string) uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.free[container]
}

// recordShared records the shared directories of a new or recovered container.
func (l *liveContainers) recordShared(spec *isolation.Spec) {
	if spec.Shared == "" {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	var all []string
	for _, v := range spec.Volumes {
		if v.Shared != "" {
			all = append(all, filepath.Join(spec.Shared, v.Shared))
		}
	}
	l.shared[spec.Container] = all
}

func (l *liveContainers) add(spec *isolation.Spec) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.specs[spec.Container] = spec
}

// recordUser records a container's user, which is the owner of its sandbox. The argument sandbox is
// needed only for a container that is not in specs yet.
func (l *liveContainers) recordUser(container, sandbox string) {
	l.mu.Lock()
	if spec := l.specs[container]; spec != nil {
		sandbox = spec.Sandbox
	}
	l.mu.Unlock()
	if st, err := os.Lstat(sandbox); err == nil {
		if uid, ok := workdir.OwnerOf(st); ok {
			l.mu.Lock()
			l.users[container] = uid
			l.mu.Unlock()
		}
	}
}

// hasUser reports whether a container runs as this user.
func (l *liveContainers) hasUser(uid int) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, u := range l.users {
		if u == uid {
			return true
		}
	}
	return false
}

func (s *Slave) adopted(e *slavecore.Adopt) {
	kind, id := "tasks", string(e.Task)
	if e.Executor != "" {
		kind, id = "executors", string(e.Executor)
	}
	s.fileStore.Expect(e.Container, s.sandbox(e.Framework, kind, id), e.Files)
	s.live.add(&isolation.Spec{Container: e.Container, Framework: e.Framework, Task: e.Task, Executor: e.Executor,
		User: e.User, Volumes: e.Volumes, Network: e.Network, Runner: e.Runner, Sandbox: s.sandbox(e.Framework, kind, id)})
}

// dirsOf returns the directories that a container uses, with the sandbox last.
func (l *liveContainers) dirsOf(container string) []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	all := slices.Clone(l.shared[container])
	if spec := l.specs[container]; spec != nil {
		all = append(all, spec.Sandbox)
	}
	return all
}

// remove forgets a container, which frees its sandbox for collection.
func (l *liveContainers) remove(container string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.specs, container)
	delete(l.shared, container)
	delete(l.users, container)
	delete(l.free, container)
	l.graces.pending.Delete(container)
}

// all returns the named container or, for "", all live containers sorted by ID.
func (l *liveContainers) all(container string) []*isolation.Spec {
	l.mu.Lock()
	out := make([]*isolation.Spec, 0, len(l.specs))
	for id, spec := range l.specs {
		if container == "" || id == container {
			out = append(out, spec)
		}
	}
	l.mu.Unlock()
	slices.SortFunc(out, func(a, b *isolation.Spec) int { return strings.Compare(a.Container, b.Container) })
	return out
}

// inUse returns the set of directories that live containers use.
func (l *liveContainers) inUse() map[string]bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	out := make(map[string]bool, len(l.specs))
	for _, spec := range l.specs {
		out[spec.Sandbox] = true
	}
	for _, dirs := range l.shared {
		for _, f := range dirs {
			out[f] = true
		}
	}
	return out
}

// unlessInUse calls f unless a container uses path, and reports whether it did. Launches wait for f,
// so it must be quick. The parent of a shared directory counts as in use, because that directory
// may be about to be created.
func (l *liveContainers) unlessInUse(path string, f func() error) (bool, error) {
	l.deleting.Lock()
	defer l.deleting.Unlock()
	if l.uses(path) {
		return false, nil
	}
	return true, f()
}

func (l *liveContainers) uses(path string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, spec := range l.specs {
		if spec.Sandbox == path {
			return true
		}
	}
	for _, dirs := range l.shared {
		if slices.ContainsFunc(dirs, func(f string) bool { return f == path || filepath.Dir(f) == path }) {
			return true
		}
	}
	return false
}

// fileVariables tells a function or a worker how to reach the file store.
func (s *Slave) fileVariables(e *slavecore.Start, image *offer.Image) []offer.Variable {
	tenant, socket := "", s.executors.path
	for _, t := range []*offer.Task{e.Task, e.SecretsOf} {
		if t != nil && t.Files != nil {
			tenant = t.Files.Tenant
		}
	}
	if image != nil {
		socket = path.Join(executorsInImage, executorSocket)
	}
	return []offer.Variable{{Name: files.SocketVariable, Value: socket}, {Name: files.TokenVariable, Value: s.fileStore.Token(tenant)}}
}
