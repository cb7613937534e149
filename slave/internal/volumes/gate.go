package volumes

import (
	"context"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
	"github.com/meros-project/meros/slave/internal/workdir"
)

// A Gate keeps the host's other accounts out of persistent volumes. A volume itself is open,
// because a role's tasks may have different users, so the role's directory above it is closed.
//
// A mount bypasses that directory, but a symbolic link leads through it. The users of containers with
// such links are therefore let through by an ACL. The gate follows the isolators that choose the user.
type Gate struct {
	s *Set

	mu      sync.Mutex
	passes  map[string]volumePass // by container
	exposed map[string]error      // the directories that are open, and why
}

// A volumePass lets a user through the directories of some roles.
type volumePass struct {
	uid  int
	dirs []string
}

// NewGate returns a Gate that has issued no pass.
func (s *Set) NewGate() *Gate {
	return &Gate{s: s, passes: map[string]volumePass{}, exposed: map[string]error{}}
}

// Name implements isolation.Isolator.
func (*Gate) Name() string { return "volume-gate" }

// Recover closes the directories that earlier releases left open, except to the running containers.
func (g *Gate) Recover(_ context.Context, running []isolation.Recovered) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, r := range running {
		if st, err := os.Lstat(r.Spec.Sandbox); err == nil {
			if uid, known := workdir.OwnerOf(st); known {
				g.issuePass(r.Spec, uid)
			}
		}
	}
	top := g.s.rolesDir()
	roles, _ := os.ReadDir(top) // it is missing until the first volume
	for _, role := range roles {
		g.enforce(filepath.Join(top, role.Name()))
	}
	return nil
}

// Prepare lets the container's user through to its linked volumes.
func (g *Gate) Prepare(_ context.Context, spec *isolation.Spec, plan *isolation.Plan) error {
	if plan.User == nil {
		return nil
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.issuePass(spec, plan.User.UID)
	for _, dir := range g.passes[spec.Container].dirs {
		g.enforce(dir)
	}
	return nil
}

// Admit gives a pass to a recovered container of a custom runner. It must precede Recover.
func (g *Gate) Admit(spec *isolation.Spec, uid int) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.issuePass(spec, uid)
}

// Attach does nothing.
func (*Gate) Attach(context.Context, string, int) error { return nil }

// Cleanup takes back the container's pass.
func (g *Gate) Cleanup(_ context.Context, container string) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	pass := g.passes[container]
	delete(g.passes, container)
	for _, dir := range pass.dirs {
		g.enforce(dir)
	}
	return nil
}

// issuePass gives a container a pass if it reaches a volume through a link in its sandbox.
func (g *Gate) issuePass(spec *isolation.Spec, uid int) {
	if uid == os.Geteuid() {
		return
	}
	volumes := slices.Clone(spec.Resources.Volumes())
	for _, v := range spec.Volumes {
		if v.Persistent != "" {
			volumes = append(volumes, *Borrowed(spec, v))
		}
	}
	pass := volumePass{uid: uid}
	for _, r := range volumes {
		if dir, err := g.s.Dir(&r); err == nil && isLinked(spec, r.Volume) {
			pass.dirs = append(pass.dirs, filepath.Dir(dir))
		}
	}
	if len(pass.dirs) > 0 {
		g.passes[spec.Container] = pass
	}
}

func isLinked(spec *isolation.Spec, v *resource.Volume) bool {
	st, err := os.Lstat(filepath.Join(spec.Sandbox, v.ContainerPath))
	return err == nil && st.Mode()&fs.ModeSymlink != 0 && filepath.IsLocal(v.ContainerPath)
}

// enforce closes a role's directory to all who have no pass. Without ACLs it is open while anyone has.
func (g *Gate) enforce(dir string) {
	users := map[int]bool{}
	for _, pass := range g.passes {
		if slices.Contains(pass.dirs, dir) {
			users[pass.uid] = true
		}
	}
	var err error
	if len(users) == 0 {
		err = os.Chmod(dir, 0o700) // this also masks the entries of an ACL
	} else if err = restrictTraversal(dir, slices.Sorted(maps.Keys(users))); err != nil {
		_ = os.Chmod(dir, 0o711) // if this fails too, the task says so
	}
	const exposedCode = "volumes-exposed"
	wasExposed := g.exposed[dir] != nil
	delete(g.exposed, dir)
	if err != nil {
		g.exposed[dir] = err
		g.s.env.Report.SetProblem(offer.Problem{Code: exposedCode, Severity: offer.SeverityWarning,
			Message: fmt.Sprintf("cannot keep other accounts of its host out of persistent volumes: %v", err),
			Advice:  "Use the namespace isolator, or put the work directory on a file system with POSIX ACLs."})
	} else if wasExposed && len(g.exposed) == 0 {
		g.s.env.Report.ClearProblem(exposedCode)
	}
}
