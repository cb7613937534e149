package slave

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/meros-project/meros/internal/base/jobvars"
	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/slave/internal/workdir"
)

// sandboxLinks is the isolator that gives a sandbox a short path, because programs put Unix sockets
// there, whose paths may have only 107 bytes. On the host it is a symbolic link, which the slave itself
// never follows. A container with namespaces has its sandbox mounted at that path. The link lasts as
// long as the sandbox, because tasks leave the path in their output and in links of their own.
type sandboxLinks struct {
	// Each link's path is one of these prefixes and linkName. inRun is empty unless it is the shorter.
	inRun, inWorkDir string
	// inRealDir is inWorkDir without symbolic links, or empty if that has none. A mounted sandbox needs
	// it, because a link on the way may be hidden from the container.
	inRealDir string

	mu         sync.Mutex
	bySandbox  map[pathHash]string // each sandbox's link
	endedInRun []string            // the links in runLinksDir of ended containers, oldest first
}

// A pathHash stands for a sandbox's long path, of which a slave may keep very many.
type pathHash [sha256.Size]byte

func hashPath(path string) pathHash { return sha256.Sum256([]byte(path)) }

// maxEndedInRun bounds the links of ended containers in runLinksDir. Each can take a page of /run,
// which is small and which the host needs.
const maxEndedInRun = 10_000

// runLinksDir holds the links of root's slaves with long work directories.
const runLinksDir = "/run/meros-links"

// intoLink makes a link's path name the directory. Given the bare link, find lists nothing, and
// cp -r and tar copy only the link, all without an error.
const intoLink = sep + "."

func (l *sandboxLinks) init(workDir string) {
	l.inWorkDir = filepath.Join(workDir, "links") + sep
	if real := filepath.Join(workdir.ResolveLinks(workDir), "links") + sep; real != l.inWorkDir {
		l.inRealDir = real
	}

	inRun := filepath.Join(runLinksDir, workdir.InstanceName(workDir))
	if os.Geteuid() == 0 && len(inRun) < max(len(l.inWorkDir), len(l.inRealDir)) {
		l.inRun = inRun
	}
}

func (*sandboxLinks) Name() string { return "sandbox-links" }

func linkName(container string) string {
	sum := sha256.Sum256([]byte(container))
	return hex.EncodeToString(sum[:6])
}

func (l *sandboxLinks) prefixes() []string {
	return slices.DeleteFunc([]string{l.inRun, l.inWorkDir, l.inRealDir}, func(prefix string) bool { return prefix == "" })
}

// paths returns the places where a container's link may be.
func (l *sandboxLinks) paths(container string) (paths []string) {
	for _, prefix := range l.prefixes() {
		paths = append(paths, prefix+linkName(container))
	}
	return paths
}

// Recover indexes the links of earlier runs, and removes those whose sandboxes are gone.
func (l *sandboxLinks) Recover(_ context.Context, running []isolation.Recovered) error {
	live := map[string]bool{}
	for _, r := range running {
		live[linkName(r.Spec.Container)] = true
	}

	var ended []string
	created := map[string]time.Time{}
	for _, prefix := range l.prefixes() {
		dir, ours := filepath.Split(prefix)
		entries, _ := os.ReadDir(dir) // it may be missing
		for _, e := range entries {
			name, isOurs := strings.CutPrefix(e.Name(), ours)
			if !isOurs {
				continue
			}
			link := prefix + name
			l.recoverLink(link)

			if prefix != l.inRun || live[name] {
				continue
			}
			if info, err := os.Lstat(link); err == nil {
				ended = append(ended, link)
				created[link] = info.ModTime()
			}
		}
	}

	slices.SortFunc(ended, func(a, b string) int { return created[a].Compare(created[b]) })
	l.retire(ended...)
	return nil
}

func (l *sandboxLinks) recoverLink(link string) {
	sandbox, _ := os.Readlink(link) // empty unless it is a link
	if _, err := os.Lstat(sandbox); errors.Is(err, fs.ErrNotExist) {
		_ = os.Remove(link)
		return
	}
	l.record(sandbox, link)
}

// Prepare replaces the defaults of the process isolator. If no link can be made they stay.
func (l *sandboxLinks) Prepare(_ context.Context, spec *isolation.Spec, plan *isolation.Plan) error {
	hasOwnRoot := spec.Image != nil || plan.Rootfs != ""
	if hasOwnRoot || slices.Contains(plan.Argv, jobvars.SlurmAgent) { // the agent sets both as Slurm does
		return nil
	}

	link := l.create(spec, plan)
	if link == "" {
		return nil
	}
	l.record(spec.Sandbox, link)

	replace := func(path string, variables ...string) {
		for _, name := range variables {
			if plan.Getenv(name) == spec.Sandbox {
				plan.Setenv(name, path)
			}
		}
	}

	if !mountsSandbox(plan) { // HOME stays, since many programs do not take a link for a directory
		replace(link+intoLink, "TMPDIR")
		return nil
	}
	plan.Namespaces.SandboxAt = link
	if plan.Directory == spec.Sandbox {
		plan.Directory = link
	}
	replace(link, "HOME", "TMPDIR", "MESOS_SANDBOX", "MESOS_DIRECTORY")
	return nil
}

// mountsSandbox reports whether a container sees its sandbox only through a mount of its own.
func mountsSandbox(plan *isolation.Plan) bool {
	return plan.Namespaces != nil && plan.Namespaces.Among != ""
}

// create returns a new link that the container can reach, or "".
func (l *sandboxLinks) create(spec *isolation.Spec, plan *isolation.Plan) string {
	if l.inRun != "" && canReach(plan, runLinksDir) {
		if link := makeLink(l.inRun, spec); link != "" {
			return link
		}
	}

	if mountsSandbox(plan) {
		return makeLink(cmp.Or(l.inRealDir, l.inWorkDir), spec)
	}
	if n := plan.Namespaces; n != nil && len(n.Hidden) > 0 { // the work directory may be among them
		n.ShownReadOnly = append(slices.Clip(n.ShownReadOnly), filepath.Dir(l.inWorkDir))
	}
	return makeLink(l.inWorkDir, spec)
}

// canReach reports whether a container can pass through a directory of the host.
func canReach(plan *isolation.Plan, dir string) bool {
	hides := func(hidden string) bool { return isWithin(dir, workdir.ResolveLinks(hidden)) }
	if plan.Namespaces != nil && slices.ContainsFunc(plan.Namespaces.Hidden, hides) {
		return false
	}
	if slices.ContainsFunc(plan.Mounts, func(m isolation.Mount) bool { return filepath.IsAbs(m.Target) && hides(m.Target) }) {
		return false
	}
	return plan.User == nil || len(closedDirs(plan.User, dir)) == 0
}

// makeLink returns the path of the container's new link, or "".
func makeLink(prefix string, spec *isolation.Spec) string {
	link := prefix + linkName(spec.Container)
	if workdir.MakeDirs(filepath.Dir(link)) != nil {
		return ""
	}

	err := os.Symlink(spec.Sandbox, link)
	if errors.Is(err, fs.ErrExist) { // a restarted slave prepares the container again
		if target, _ := os.Readlink(link); target == spec.Sandbox {
			return link
		}
	}
	if err != nil {
		return ""
	}
	return link
}

func (*sandboxLinks) Attach(context.Context, string, int) error { return nil }

func (l *sandboxLinks) Cleanup(_ context.Context, container string) error {
	if l.inRun != "" {
		l.retire(l.inRun + linkName(container))
	}
	return nil
}

// retire counts links in runLinksDir as those of ended containers, and removes the oldest beyond the limit.
func (l *sandboxLinks) retire(links ...string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.endedInRun = append(l.endedInRun, links...)
	for len(l.endedInRun) > maxEndedInRun {
		_ = os.Remove(l.endedInRun[0]) // it may have gone with its sandbox
		l.endedInRun = l.endedInRun[1:]
	}
}

func (l *sandboxLinks) record(sandbox, link string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.bySandbox == nil {
		l.bySandbox = map[pathHash]string{}
	}
	l.bySandbox[hashPath(sandbox)] = link
}

// remove deletes a sandbox's link and returns its path, or "" if it had none.
func (l *sandboxLinks) remove(sandbox string) string {
	key := hashPath(sandbox)
	l.mu.Lock()
	link := l.bySandbox[key]
	delete(l.bySandbox, key)
	l.mu.Unlock()

	if link == "" || os.Remove(link) != nil {
		return ""
	}
	return link
}

// followArchive keeps the link of an earlier container with the same sandbox path from leading to the
// new container's files. Archived is where the earlier sandbox is now, or "" if it is gone.
func (l *sandboxLinks) followArchive(spec *isolation.Spec, archived string) {
	link := l.remove(spec.Sandbox)
	switch {
	case link == "":
	case strings.HasSuffix(link, linkName(spec.Container)): // a restarted slave prepares the container again
		l.mu.Lock()
		defer l.mu.Unlock()
		l.endedInRun = slices.DeleteFunc(l.endedInRun, func(ended string) bool { return ended == link })
	case archived != "":
		if err := os.Symlink(archived, link); err == nil {
			l.record(archived, link)
		}
	}
}
