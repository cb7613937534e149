package namespace

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/meros-project/meros/internal/base/plain"
	"github.com/meros-project/meros/internal/host/mountns"
	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// An Isolator is the namespace isolator.
type Isolator struct {
	cfg Config
	// temporary are the folders that a container without an image has for itself, and executors' those of an executor's.
	temporary, executors []string
	// noUserNamespace is why the host has no user namespaces, or nil.
	noUserNamespace error
	// private are the user's files that a slave without root hides unasked.
	private []string
}

var (
	_ isolation.Isolator = (*Isolator)(nil)
	_ isolation.Enforcer = (*Isolator)(nil)
	_ isolation.Lacker   = (*Isolator)(nil)
)

// New returns a namespace isolator. The error says in a line what is wrong with the configuration, or why there is none on this machine.
func New(cfg Config) (*Isolator, error) {
	cfg = plain.Clone(cfg)
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	if cfg.NoUserNamespaces && mountns.Rootless() {
		return nil, errors.New("namespace: tasks can read the user's files and signal the slave, because user namespaces are turned off and the slave is not root")
	}
	if err := mountns.Detect(); err != nil {
		return nil, err
	}
	cfg.IDBase = cmp.Or(cfg.IDBase, DefaultIDBase)
	i := &Isolator{cfg: cfg}
	if mountns.Rootless() {
		i.cfg, i.private = cfg.withSurroundings(findSurroundings())
	} else if !cfg.NoUserNamespaces {
		if i.noUserNamespace = checkIDsFree("/etc", cfg.IDBase); i.noUserNamespace == nil {
			i.noUserNamespace = probeUserNamespace(cfg.IDBase)
		}
	}
	if slices.ContainsFunc(cfg.Hidden, hidesCgroups) || mountns.Rootless() && !mountns.MayUnshareCgroups() {
		i.cfg.HostCgroups = true
	}
	for _, folder := range temporaryFolders {
		if st, err := os.Lstat(folder); err != nil || !st.IsDir() || cfg.SharedTmp || inAny([]string{folder}, cfg.Sandboxes) || inAny(cfg.Shown, folder) {
			continue
		}
		i.temporary = append(i.temporary, folder)
		if !inAny([]string{folder}, cfg.Executors) {
			i.executors = append(i.executors, folder)
		}
	}
	return i, nil
}

// PrivatePaths returns the files and directories of its user that a slave without root hides from tasks
// without being asked to.
func (i *Isolator) PrivatePaths() []string { return slices.Clone(i.private) }

// Name implements isolation.Isolator.
func (*Isolator) Name() string { return "namespace" }

// Enforces implements isolation.Enforcer.
func (*Isolator) Enforces() []isolation.Feature {
	return []isolation.Feature{isolation.FeatureRootfs, isolation.FeatureNetwork, isolation.FeatureVolumes, isolation.FeatureHostname}
}

// The bounds of /dev/shm, unless the configuration or the task asks for less.
const minShmBytes, maxShmBytes = 64 << 20, 1 << 40

// shmBytes returns the size of a container's /dev/shm. Its pages count as the container's memory,
// so by default all of that may be used.
func (i *Isolator) shmBytes(spec *isolation.Spec) int64 {
	mem := spec.Resources.Mem()
	for _, limit := range spec.Limits {
		if limit.Name == resource.Mem && limit.Amount != offer.NoLimit {
			mem = max(mem, limit.Amount)
		}
	}
	byMemory := min(int64(mem.Float()), maxShmBytes>>20) << 20
	return cmp.Or(int64(min(spec.ShmSize, maxShmBytes)), i.cfg.ShmBytes, max(byMemory, minShmBytes))
}

// Prepare says what the container's namespaces are like. What it names is looked at again, and mounted, by the container's first process.
func (i *Isolator) Prepare(_ context.Context, spec *isolation.Spec, plan *isolation.Plan) error {
	plan.Namespaces = &isolation.Namespaces{Network: spec.Network != offer.NetworkHost, Sandbox: spec.Sandbox, ShmBytes: i.shmBytes(spec),
		Masked: masked, ReadOnly: readOnly, Hostname: spec.Hostname, Resolver: spec.Resolver}
	plan.Namespaces.Cgroups = i.showsOwnCgroups(plan.Cgroups)
	sandbox := spec.Sandbox
	if spec.Image != nil {
		sandbox = isolation.SandboxPath
		move(plan, spec.Sandbox)
		plan.IDMap = i.idMap(plan)
		for n, m := range plan.Mounts {
			plan.Mounts[n].Persistent = m.Persistent || i.cfg.Volumes != "" && mountns.Below(i.cfg.Volumes, m.Source)
		}
	} else {
		n := plan.Namespaces
		n.Hidden, n.Shown, n.ShownReadOnly = i.cfg.Hidden, i.cfg.Shown, i.cfg.ShownReadOnly
		covered := len(n.Hidden) > 0 || spec.Executor == "" && len(i.executors) < len(i.temporary)
		callsSlave := spec.Executor != "" || spec.Function != "" || spec.Principal != "" // for tasks, files or certificates
		if callsSlave && i.cfg.Executors != "" && covered {
			n.ShownReadOnly = append(slices.Clip(n.ShownReadOnly), i.cfg.Executors)
		}
		if i.cfg.Sandboxes != "" && mountns.Below(i.cfg.Sandboxes, spec.Sandbox) {
			plan.Namespaces.Among = i.cfg.Sandboxes
			if plan.Namespaces.Temporary = i.temporary; spec.Executor != "" {
				plan.Namespaces.Temporary = i.executors
			}
		}
		if i.cfg.Volumes != "" {
			plan.Namespaces.Masked = append(masked[:len(masked):len(masked)], i.cfg.Volumes)
		}
	}
	for n := range spec.Volumes {
		if spec.Volumes[n].Persistent != "" {
			continue // the slave has planned it with the other persistent volumes
		}
		m, err := i.mount(spec, n, plan.Mounts)
		if err != nil {
			return err
		}
		plan.Mounts = append(plan.Mounts, m)
	}
	for n, m := range plan.Mounts {
		for _, before := range plan.Mounts[:n] {
			if a, b := inContainer(sandbox, before.Target), inContainer(sandbox, m.Target); a == b || mountns.Below(a, b) || mountns.Below(b, a) {
				return refuse(offer.ReasonInvalidField, "%s.containerPath %.80q: overlaps that of %s (allowed: a path apart from the others)",
					m.Field, m.Target, before.Field)
			}
		}
	}
	return nil
}

// hidesCgroups reports whether a hidden path may cover a container's cgroups. They cannot be mounted then.
func hidesCgroups(hidden string) bool {
	return inAny([]string{hidden}, mountns.CgroupMounts) || inAny([]string{mountns.CgroupMounts}, hidden)
}

// showsOwnCgroups reports whether a container on the host's network sees its own cgroups.
func (i *Isolator) showsOwnCgroups(c *isolation.Cgroups) bool {
	switch {
	case i.cfg.HostCgroups || c == nil:
		return false
	case len(c.Tasks) > 0:
		// Without root the host's mounts stay in mountinfo, and on cgroup v1 those would mislead the JVM.
		return !mountns.Rootless() && mountns.Below(mountns.CgroupMounts, c.Tasks[0])
	}
	return mountns.Below(mountns.CgroupMounts, c.Folder)
}

// move tells a container with a root folder of its own where its sandbox is.
func move(plan *isolation.Plan, from string) {
	if plan.Directory == from {
		plan.Directory = isolation.SandboxPath
	}
	for _, name := range []string{"MESOS_SANDBOX", "HOME", "TMPDIR"} {
		if plan.Getenv(name) == from {
			plan.Setenv(name, isolation.SandboxPath)
		}
	}
}

// mount is one of a container's volumes, with others before it.
func (i *Isolator) mount(spec *isolation.Spec, n int, others []isolation.Mount) (isolation.Mount, error) {
	v := &spec.Volumes[n]
	m := isolation.Mount{Field: fmt.Sprintf("volumes[%d]", n), Target: v.ContainerPath, ReadOnly: v.ReadOnly}
	switch {
	case len(v.Secret) > 0:
		m.Secret, m.Owner, m.Mode, m.ReadOnly = v.Secret, v.Owner, v.Mode, true
	case v.Shared != "":
		m.Source, m.Within, m.Make = filepath.Join(spec.Shared, v.Shared), spec.Shared, true
	case v.SandboxPath != "":
		m.Source, m.Within, m.Make = filepath.Join(spec.Sandbox, v.SandboxPath), spec.Sandbox, true
		for _, o := range others { // such as a persistent volume, which hides what the folder itself has
			if rest, in := strings.CutPrefix(v.SandboxPath+"/", o.Target+"/"); in && o.Source != "" {
				m.Source, m.Within, m.Make, m.ReadOnly = filepath.Join(o.Source, rest), cmp.Or(o.Within, o.Source), rest != "" && !o.ReadOnly, v.ReadOnly || o.ReadOnly
				m.HostRoot = o.HostRoot
			}
		}
	default:
		for _, allowed := range i.cfg.HostPaths {
			// The longest: a link in one that leads to another is still not followed.
			if (v.HostPath == allowed || mountns.Below(allowed, v.HostPath)) && len(allowed) > len(m.Within) {
				m.Source, m.Within = v.HostPath, allowed
			}
		}
		if m.Within == "" {
			shown := "none"
			if len(i.cfg.HostPaths) > 0 {
				shown = "what is in " + strings.Join(i.cfg.HostPaths, ", ")
			}
			return m, refuse(offer.ReasonForbidden, "%s.hostPath %.80q: may not be seen by tasks of this slave (allowed: %s)", m.Field, v.HostPath, shown)
		}
		if v.HostRoot != "" && mountns.Below(m.Within, v.HostRoot) {
			m.HostRoot = v.HostRoot
		}
		if err := mountns.CheckSource(m); err != nil {
			return m, refuse(offer.ReasonInvalidField, "%s.hostPath %.80q: %v", m.Field, v.HostPath, err)
		}
	}
	return m, nil
}

func refuse(reason offer.Reason, format string, args ...any) error {
	return offer.Refuse(reason, fmt.Sprintf(format, args...))
}

// inContainer is where a mount's target is.
func inContainer(sandbox, target string) string {
	if path.IsAbs(target) {
		return target
	}
	return path.Join(sandbox, target)
}

// Attach implements isolation.Isolator; the plan has done everything already.
func (*Isolator) Attach(context.Context, string, int) error { return nil }

// Cleanup implements isolation.Isolator; nothing outlives the container's processes.
func (*Isolator) Cleanup(context.Context, string) error { return nil }
