package slave

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/meros-project/meros/internal/host/privilege"
	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/slave/internal/workdir"
)

// A preparer does for the containers of a custom runner what the slave's own isolators do for the
// built-in one: it creates the sandbox, attaches the volumes and fetches the inputs.
type preparer struct {
	s        *Slave
	declarer isolation.Declarer // nil if the runner declares nothing
	mounts   bool               // the runner mounts volumes
}

func newPreparer(s *Slave, runner isolation.Runner) *preparer {
	p := &preparer{s: s}
	if d, ok := runner.(isolation.Declarer); ok {
		p.declarer, p.mounts = d, slices.Contains(d.Enforces(), isolation.FeatureVolumes)
	}
	return p
}

// prepare returns what the runner has to mount. Call cleanup after an error too.
func (p *preparer) prepare(ctx context.Context, spec *isolation.Spec) (mounts []isolation.Mount, err error) {
	plan := &isolation.Plan{}
	if plan.User, err = p.owner(spec); err != nil {
		return nil, err
	}
	if err := p.checkHostPaths(spec); err != nil {
		return nil, err
	}
	if err := (&sandboxes{s: p.s, mounts: p.mounts}).Prepare(ctx, spec, plan); err != nil {
		return nil, err
	}
	if err := p.handOver(spec.Sandbox, plan.User); err != nil {
		return nil, err
	}
	if err := p.s.runners.gate.Prepare(ctx, spec, plan); err != nil {
		return nil, err
	}
	providers := isolation.Chain{p.s.runners.gate, p.s.fileStore.Inputs(), p.s.runners.fetcher, p.s.fileStore.Ranks()}
	if err := providers.Provide(ctx, spec, plan); err != nil {
		return nil, err
	}
	if plan.User != nil {
		p.s.live.recordUser(spec.Container, spec.Sandbox)
	}
	return plan.Mounts, p.mark(spec.Container, plan.Mounts)
}

// owner returns nil for the slave's own user.
func (p *preparer) owner(spec *isolation.Spec) (*isolation.User, error) {
	if p.declarer == nil {
		return nil, nil
	}
	switch user, err := p.declarer.Owner(spec); {
	case err != nil, user == nil, user.UID == os.Geteuid():
		return nil, err
	case os.Geteuid() != 0:
		return nil, offer.Refuse(offer.ReasonUnsupported, fmt.Sprintf(
			"the runner wants the sandbox for user %d (allowed on a slave without root: its own user, %d)", user.UID, os.Geteuid()))
	default:
		return user, nil
	}
}

// checkHostPaths applies the slave's list of host paths, which a runner does not know.
func (p *preparer) checkHostPaths(spec *isolation.Spec) error {
	allowed := p.s.cfg.Namespace.HostPaths
	for i, v := range spec.Volumes {
		if v.HostPath == "" {
			continue
		}
		covers := func(dir string) bool {
			return isWithin(v.HostPath, dir) && isWithin(workdir.ResolveLinks(v.HostPath), workdir.ResolveLinks(dir))
		}
		if !slices.ContainsFunc(allowed, covers) {
			return offer.Refuse(offer.ReasonForbidden, fmt.Sprintf(
				"volumes[%d].hostPath %.80q: may not be seen by tasks of this slave (allowed: what is in %q)", i, v.HostPath, allowed))
		}
		coversRoot := func(dir string) bool { return isWithin(v.HostRoot, dir) }
		if v.HostRoot != "" && slices.ContainsFunc(allowed, coversRoot) && !covers(v.HostRoot) {
			return offer.Refuse(offer.ReasonForbidden, fmt.Sprintf(
				"volumes[%d].hostPath %.80q: leads out of its allowed directory %.80q", i, v.HostPath, v.HostRoot))
		}
	}
	return nil
}

func isWithin(path, dir string) bool {
	return strings.HasPrefix(path+sep, strings.TrimSuffix(dir, sep)+sep)
}

// handOver creates the output files, and gives them and the sandbox to their owner.
func (p *preparer) handOver(sandbox string, owner *isolation.User) error {
	if p.declarer == nil {
		return nil
	}
	for _, name := range []string{"stdout", "stderr"} {
		f, err := os.OpenFile(filepath.Join(sandbox, name), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
		if err != nil {
			return err
		}
		if owner != nil {
			err = f.Chown(owner.UID, owner.GID)
		}
		if err := errors.Join(err, f.Close()); err != nil {
			return err
		}
	}
	if owner == nil {
		return nil
	}
	return privilege.Own(sandbox, owner)
}

// recover restores what prepare has recorded in memory for a container of the previous run.
func (p *preparer) recover(spec *isolation.Spec) {
	p.s.live.recordShared(spec)
	st, err := os.Lstat(spec.Sandbox)
	if err != nil {
		return
	}
	if uid, known := workdir.OwnerOf(st); known && uid != os.Geteuid() {
		p.s.live.recordUser(spec.Container, spec.Sandbox)
		p.s.runners.gate.Admit(spec, uid)
	}
}

func (p *preparer) cleanup(container string) {
	_ = p.s.runners.gate.Cleanup(context.Background(), container) // it never fails
}

// marksDir has a file for each container that a custom runner may have been asked to start, with its
// mounts. A mark stays until the journal has the container's end: see Forget and removeStaleMarks.
func marksDir(s *Slave) string { return filepath.Join(s.workDir.Path, "meta", "prepared") }

// mark keeps a restarted slave from replacing the sandbox of a container that runs. It is not flushed:
// no container survives the loss of the page cache, and the runner decides whether it starts one again.
func (p *preparer) mark(container string, mounts []isolation.Mount) error {
	if p.declarer == nil {
		return nil
	}
	if err := os.MkdirAll(marksDir(p.s), 0o700); err != nil {
		return err
	}
	data, _ := json.Marshal(mounts) // plain data
	return os.WriteFile(filepath.Join(marksDir(p.s), container), data, 0o600)
}

// wasPrepared reports whether the runner may have started a container, and if so returns its mounts.
func (p *preparer) wasPrepared(spec *isolation.Spec) (mounts []isolation.Mount, prepared bool) {
	if p.declarer == nil { // an earlier release has left no marks, and there are no inputs to wait for
		_, err := os.Lstat(spec.Sandbox)
		return nil, err == nil
	}
	data, err := os.ReadFile(filepath.Join(marksDir(p.s), spec.Container))
	if err != nil {
		return nil, !errors.Is(err, os.ErrNotExist)
	}
	err = json.Unmarshal(data, &mounts) // a torn mark was not followed by a start
	return mounts, err == nil
}

func (p *preparer) unmark(container string) { _ = os.Remove(filepath.Join(marksDir(p.s), container)) }

// removeStaleMarks removes the marks of containers that have ended.
func removeStaleMarks(s *Slave, journaled []*isolation.Spec) {
	live := map[string]bool{}
	for _, spec := range journaled {
		live[spec.Container] = true
	}
	marks, _ := os.ReadDir(marksDir(s)) // it is missing without custom runners
	for _, mark := range marks {
		if !live[mark.Name()] {
			_ = os.Remove(filepath.Join(marksDir(s), mark.Name()))
		}
	}
}
