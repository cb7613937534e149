package slave

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
	"github.com/meros-project/meros/slave/internal/sandboxfiles"
	"github.com/meros-project/meros/slave/internal/volumes"
	"github.com/meros-project/meros/slave/internal/workdir"
)

// sandboxes is the first isolator of every chain. It creates the container's sandbox and attaches
// its persistent volumes.
type sandboxes struct {
	s *Slave
	// mounts is true if another isolator mounts volumes. Otherwise they are symbolic links.
	mounts bool
}

func (*sandboxes) Name() string { return "sandbox" }

// Recover records the shared directories and the users of recovered containers.
func (x *sandboxes) Recover(_ context.Context, running []isolation.Recovered) error {
	for _, r := range running {
		x.s.live.recordShared(r.Spec)
		x.s.functionLogs.Watch(r.Spec, true)
		x.s.live.recordUser(r.Spec.Container, r.Spec.Sandbox)
	}
	return nil
}

func (x *sandboxes) Prepare(ctx context.Context, spec *isolation.Spec, plan *isolation.Plan) error {
	x.s.makeRoomToLaunch(ctx, spec)
	x.s.live.deleting.RLock()
	defer x.s.live.deleting.RUnlock()
	// The collector may concurrently remove parent directories that are empty.
	err := error(fs.ErrNotExist)
	for try := 0; try < 5 && errors.Is(err, fs.ErrNotExist); try++ {
		err = x.create(spec)
	}
	if err := errors.Join(err, x.s.callers.owners.write(spec.Container, filepath.Dir(filepath.Dir(spec.Sandbox)))); err != nil {
		return err
	}
	if spec.Shared != "" {
		if err := workdir.MakeDirs(spec.Shared); err != nil {
			return err
		}
	}
	for _, r := range spec.Resources {
		if r.Volume == nil {
			continue
		}
		if err := x.attachVolume(spec, plan, &r); err != nil {
			return err
		}
	}
	for _, v := range spec.Volumes {
		if v.Persistent == "" {
			continue
		}
		if err := x.showBorrowed(spec, plan, v); err != nil {
			return err
		}
	}
	x.s.executors.mountSocket(spec, plan)
	x.s.functionLogs.Watch(spec, false)
	return nil
}

// showBorrowed mounts a persistent volume that another task holds. Volumes are stored by role, so
// the task finds only those of its own.
func (x *sandboxes) showBorrowed(spec *isolation.Spec, plan *isolation.Plan, v offer.Volume) error {
	r := volumes.Borrowed(spec, v)
	if err := x.s.volumes.CheckPresent(r); err != nil {
		return err
	}

	dir, err := x.s.volumes.Dir(r)
	if err == nil {
		_, err = os.Stat(dir)
	}
	if err != nil {
		return offer.Refuse(offer.ReasonInvalidField, fmt.Sprintf(
			"volumes: persistent %.80q: is not on this slave (allowed: a volume that is reserved for role %q)", v.Persistent, spec.Role))
	}
	return x.attachVolume(spec, plan, r)
}

// create creates an empty sandbox.
func (x *sandboxes) create(spec *isolation.Spec) error {
	// Tasks of other users can traverse the parents of their sandbox, but cannot list them.
	if err := workdir.MakeDirs(filepath.Dir(spec.Sandbox)); err != nil {
		return err
	}

	archived, err := sandboxfiles.ArchiveOld(spec)
	if err != nil {
		return err
	}
	x.s.sandboxLinks.followArchive(spec, archived)

	if err := os.Mkdir(spec.Sandbox, 0o700); err != nil {
		return err
	}
	return sandboxfiles.MarkWorkerStart(spec)
}

// attachVolume mounts or links a persistent volume at its container path.
func (x *sandboxes) attachVolume(spec *isolation.Spec, plan *isolation.Plan, r *resource.Resource) error {
	v := r.Volume
	if v.ContainerPath == "" { // the task only holds it
		return x.s.volumes.CheckPresent(r)
	}

	field := fmt.Sprintf("resources: volume %.80q", v.ID)
	refuse := func(reason offer.Reason, why string) error {
		return offer.Refuse(reason, fmt.Sprintf("%s: containerPath %.80q: %s", field, v.ContainerPath, why))
	}
	source, err := x.s.volumes.Dir(r)
	local := filepath.IsLocal(v.ContainerPath) && v.ContainerPath != "."
	switch {
	case err != nil:
		return fmt.Errorf("%s: %w", field, err)
	case filepath.Clean(v.ContainerPath) != v.ContainerPath || !local && !filepath.IsAbs(v.ContainerPath):
		return refuse(offer.ReasonInvalidField, "is not plain (allowed: an absolute path, or one in the sandbox, without '.' and '..')")
	}
	if err := x.s.volumes.Attach(source); err != nil {
		return fmt.Errorf("%s: %w", field, err)
	}
	switch {
	case x.mounts:
		plan.Mounts = append(plan.Mounts, isolation.Mount{Field: field, Target: v.ContainerPath, Source: source, ReadOnly: v.ReadOnly})
		return nil
	case !local:
		return refuse(offer.ReasonUnsupported, "is absolute (allowed on this slave, which mounts no volumes: a relative path inside the sandbox)")
	case v.ReadOnly:
		return refuse(offer.ReasonUnsupported, "is to be read-only, which no isolator of this slave enforces")
	}
	if err := x.link(spec, v.ContainerPath, source); err != nil {
		return fmt.Errorf("%s: %w", field, err)
	}
	return nil
}

// link makes a volume appear in the sandbox.
func (*sandboxes) link(spec *isolation.Spec, path, source string) error {
	root, err := os.OpenRoot(spec.Sandbox)
	if err != nil {
		return err
	}
	defer root.Close()
	dir := ""
	for name := range strings.SplitSeq(filepath.Dir(path), sep) {
		dir = filepath.Join(dir, name)
		if err = root.Mkdir(dir, 0o755); err == nil {
			err = root.Chmod(dir, 0o755) // whatever the umask
		}
		if err != nil && !errors.Is(err, fs.ErrExist) {
			return err
		}
	}
	return root.Symlink(source, path)
}

// Attach records the container's user, which the isolators have chosen, before its command runs.
func (x *sandboxes) Attach(_ context.Context, container string, pid int) error {
	x.s.live.graces.list(container, pid)
	x.s.live.recordUser(container, "")
	return nil
}

func (x *sandboxes) Cleanup(_ context.Context, container string) error {
	x.s.live.graces.unlist(container)
	x.s.functionLogs.Finish(container)
	x.s.volumes.Ended(container)
	return nil
}
