package cgrouptree

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"

	"github.com/meros-project/meros/internal/base/plain"
	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// An Isolator is the cgroup isolator. All that it knows of a container it reads from the kernel, so that it needs no memory of its own
// across restarts.
type Isolator struct {
	cfg         Config
	kernel      kernel
	hierarchies []*hierarchy
	lacks       []string
	swap        bool // can be limited
	bandwidth   bool // cpu time can be bounded
	diskIO      bool // disk traffic can be limited
	defaultRoot bool // Config.Root was left to the isolator
	// former has the Root of containers and groups that an earlier run made elsewhere, by their name.
	former sync.Map
	// formerNames has the names of the cgroups that carry Config.FormerSlave, by container.
	formerNames sync.Map

	limitFailed, limitKept sync.Once

	filter func(dir string) error // holds a cgroup of version 2 to its devices; nil where the kernel does not

	making sync.Mutex // Root, and what is in it for groups, is not removed while something is made in it; before mu
	pods   map[string]*pod

	// By the name of a container's cgroup.
	mu     sync.Mutex
	stuck  map[string]bool  // could not be removed so far
	loose  map[string]bool  // run since before there was this isolator, and are not held
	nested map[string]place // of members of groups

	invited map[string]bool // their first processes join by themselves

	// oomSurvivors has the names of the containers in which an OOM kill ends only one process.
	oomSurvivors sync.Map
	rssPeaks     rssPeaks

	lending atomic.Bool // while there is a Lender
	// unprotected has the names of the owners that the kernel might kill before a borrower.
	unprotected sync.Map
	borrowerCPU borrowerCPU
	guard       atomic.Pointer[memoryGuard] // nil without a Lender
	evicted     sync.Map                    // the names of the borrowers that the guard has killed
}

var (
	_ isolation.Isolator  = (*Isolator)(nil)
	_ isolation.Recoverer = (*Isolator)(nil)
	_ isolation.Updater   = (*Isolator)(nil)
	_ isolation.Watcher   = (*Isolator)(nil)
	_ isolation.Meter     = (*Isolator)(nil)
	_ isolation.Killer    = (*Isolator)(nil)
	_ isolation.Enforcer  = (*Isolator)(nil)
	_ isolation.Lacker    = (*Isolator)(nil)
)

// New looks for the machine's cgroups and tries whether they can be used, by making one and removing it. The error says, in a line, why
// they cannot.
func New(cfg Config) (*Isolator, error) { return newOn(plain.Clone(cfg), realKernel{}) }

// Detect says why this process could not limit tasks' cpu, memory and processes, or returns nil.
// Unlike New it changes nothing, so New may still fail.
func Detect() error {
	i, err := locate(Config{Slave: "detect"}, realKernel{})
	if err != nil {
		return err
	}
	if i.cfg.Root == topRoot && os.Geteuid() != 0 {
		return errNotDelegated
	}
	for _, controller := range []string{cpu, memory, pids} {
		if i.with(controller) == nil {
			return fmt.Errorf("cgroup: no %s controller, so that limit is not enforced", controller)
		}
	}
	return nil
}

// locate finds the hierarchies and the root, and only reads.
func locate(cfg Config, k kernel) (*Isolator, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	cfg = cfg.withDefaults()
	table, err := os.ReadFile(cfg.Mounts)
	if err != nil {
		return nil, fmt.Errorf("cgroup: not available on this system: %w", err)
	}
	i := &Isolator{cfg: cfg, kernel: k, stuck: map[string]bool{}, loose: map[string]bool{}, nested: map[string]place{}, invited: map[string]bool{}, pods: map[string]*pod{}}
	var why []string
	i.hierarchies, why = findHierarchies(table)
	if cfg.Root == "" {
		i.chooseRoot(string(table))
	}
	if i.with(cpu) == nil && i.with(memory) == nil {
		text := "neither cpu nor memory controller is mounted"
		if len(why) > 0 {
			text += " and writable: " + strings.Join(why, ", ")
		}
		return nil, fmt.Errorf("cgroup: %s", text)
	}
	return i, nil
}

func newOn(cfg Config, k kernel) (*Isolator, error) {
	i, err := locate(cfg, k)
	if err != nil {
		return nil, err
	}
	switch err := i.probe(); {
	case errors.Is(err, fs.ErrPermission) && i.defaultRoot && i.cfg.Root == topRoot && os.Geteuid() != 0:
		return nil, errNotDelegated
	case err != nil:
		return nil, fmt.Errorf("cgroup: cannot be used: %w", err)
	}
	return i, nil
}

// with is the hierarchy that has a controller, nil if none has.
func (i *Isolator) with(controller string) *hierarchy {
	for _, h := range i.hierarchies {
		if slices.Contains(h.has, controller) {
			return h
		}
	}
	return nil
}

// probe makes the cgroups of a container that there is not, to see what they are good for.
func (i *Isolator) probe() error {
	g := group{i: i, name: i.cfg.Slave + ".probe-" + strconv.Itoa(os.Getpid())}
	err := i.make(g)
	if err == nil {
		err = i.setDevices(g)
	}
	if err == nil {
		i.look(g)
		i.limitRoot() // Root may be left from an earlier run
		i.unprotectRoot(i.cfg.Root)
	}
	return errors.Join(err, i.remove(context.Background(), g))
}

// look notes what the kernel cannot do.
func (i *Isolator) look(g group) {
	there := func(controller, v1, v2 string) bool {
		dir, h := g.dir(controller)
		if h == nil {
			return false
		}
		_, err := os.Lstat(filepath.Join(dir, map[int]string{1: v1, 2: v2}[h.version]))
		return err == nil
	}
	lack := func(format string, args ...any) { i.lacks = append(i.lacks, fmt.Sprintf(format, args...)) }
	i.bandwidth = there(cpu, "cpu.cfs_quota_us", "cpu.max")
	i.diskIO = i.canLimitDisks()
	i.swap = there(memory, memoryFiles[1].swap, memoryFiles[2].swap)
	switch {
	case i.with(cpu) == nil:
		lack("no cpu controller, so that cpu time is not limited")
	case !i.bandwidth:
		lack("the kernel has no CFS bandwidth control, so cpu time is shared by weight only")
	}
	switch {
	case i.with(memory) == nil:
		lack("no memory controller, so that memory is not limited")
	case !i.swap:
		lack("the kernel does not count swap, so that it is not limited")
	}
	if i.with(pids) == nil {
		lack("no pids controller, so that the number of processes is not limited")
	}
	switch dir, h := g.dir(devices); {
	case h == nil:
		lack("no devices controller, so that devices are not restricted")
	case h.version == 2:
		filter, err := i.kernel.filter(permits(i.allowedDevices()))
		if err == nil {
			err = filter(dir)
		}
		if err == nil {
			i.filter = filter
		} else {
			lack("the kernel refuses the device filter (%v), so devices are not restricted", err)
		}
	}
}

// Name implements isolation.Isolator.
func (*Isolator) Name() string { return "cgroup" }

// Enforces implements isolation.Enforcer: limits above the request, where both cpu time and memory can be bounded,
// and disk limits, where version 2 has the io controller.
func (i *Isolator) Enforces() (features []isolation.Feature) {
	if i.bandwidth && i.with(memory) != nil {
		features = append(features, isolation.FeatureLimits)
	}
	if i.diskIO {
		features = append(features, isolation.FeatureDiskIO)
	}
	return features
}

// RestrictsDevices reports whether containers are denied the devices that they were not given.
func (i *Isolator) RestrictsDevices() bool {
	h := i.with(devices)
	return h != nil && (h.version == 1 || i.filter != nil) && !slices.ContainsFunc(i.cfg.Devices, func(d string) bool { return strings.HasPrefix(d, "a") })
}

// Lacks implements isolation.Lacker.
func (i *Isolator) Lacks() []string { return slices.Clone(i.lacks) }

// A group is the cgroups of one container, one in each hierarchy.
type group struct {
	i    *Isolator
	name string
	place
}

// group names a container's cgroups.
func (i *Isolator) group(container string) group { return i.named(i.name(container)) }

func (i *Isolator) named(name string) group {
	i.mu.Lock()
	defer i.mu.Unlock()
	return group{i: i, name: name, place: i.nested[name]}
}

func (i *Isolator) name(container string) string {
	if name, ok := i.formerNames.Load(container); ok {
		return name.(string)
	}
	return i.cfg.Slave + "." + plainName(container)
}

// plainName is an id that makes a good file name, or a hash of one that does not.
func plainName(id string) string {
	if isName(id, 128, true) {
		return id
	}
	sum := sha256.Sum256([]byte(id))
	return "~" + hex.EncodeToString(sum[:16])
}

func (g group) root() string { return g.i.rootOf(cmp.Or(g.pod, g.name)) }

func (g group) in(h *hierarchy) string { return filepath.Join(h.mount, g.root(), g.path(), g.name) }

// dir is where a controller holds the container; the hierarchy is nil if there is no such controller.
func (g group) dir(controller string) (string, *hierarchy) {
	h := g.i.with(controller)
	if h == nil {
		return "", nil
	}
	return g.in(h), h
}

// Prepare makes the container's cgroups and sets its limits.
func (i *Isolator) Prepare(_ context.Context, spec *isolation.Spec, plan *isolation.Plan) error {
	own, err := plannedDevices(plan)
	if err != nil {
		return err
	}
	g := i.enter(spec)
	i.recordOOMPolicy(g, spec)
	i.rssPeaks.track(g)
	err = i.make(g)
	if err == nil {
		err = i.set(g, i.limitsIn(g, spec.Resources, spec.Limits), false)
	}
	if err == nil {
		err = i.setDevices(g, own...)
	}
	if err == nil && spec.DiskIO != (offer.DiskIO{}) {
		err = i.limitDisks(g, spec.DiskIO)
	}
	if err == nil {
		i.invite(g, plan)
	}
	if g.borrows() {
		i.guard.Load().borrowersChanged()
	}
	return err
}

// makeTries is how often a container's cgroups are made: another slave on the machine may remove Root meanwhile, while nothing is in it yet.
const makeTries = 5

// make makes a container's cgroups, and what they are in where that is missing. The limits of its group are those with it from then on.
func (i *Isolator) make(g group) error {
	i.making.Lock()
	defer i.making.Unlock()
	err := i.makeAll(g)
	for try := 1; try < makeTries && (errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENODEV)); try++ {
		err = i.makeAll(g)
	}
	return err
}

func (i *Isolator) makeAll(g group) error {
	for _, h := range i.hierarchies {
		err := fs.ErrNotExist
		if h.version == 1 {
			err = i.kernel.mkdir(g.in(h))
		}
		if errors.Is(err, fs.ErrNotExist) {
			if err = i.makeRoot(h, g.root()); err == nil {
				err = i.makeLevels(h, g)
			}
			if err == nil {
				err = i.kernel.mkdir(g.in(h))
			}
		}
		if err != nil && !errors.Is(err, fs.ErrExist) {
			return err
		}
	}
	if g.pod != "" {
		return i.setPod(g.pod, i.pods[g.pod])
	}
	return nil
}

// makeRoot makes what is missing of a Root. With version 2, controllers reach a cgroup only if all
// those above hand them down.
func (i *Isolator) makeRoot(h *hierarchy, root string) error {
	dir := h.mount
	for _, name := range strings.Split(root, "/") {
		if err := i.handDown(h, dir); err != nil {
			return err
		}
		dir = filepath.Join(dir, name)
		if err := i.kernel.mkdir(dir); err != nil && !errors.Is(err, fs.ErrExist) {
			return err
		}
		if h.version == 1 && slices.Contains(h.has, memory) {
			// Long ago, limits did not reach what is below unless this was said.
			if n, err := readNumber(filepath.Join(dir, "memory.use_hierarchy")); err == nil && n == 0 {
				_ = i.kernel.write(filepath.Join(dir, "memory.use_hierarchy"), "1")
			}
		}
	}
	if h == i.with(memory) && root == i.cfg.Root {
		i.limitRoot()
	}
	return i.handDown(h, dir)
}

// limitRoot applies Config.TotalMemory. Containers can run without it, so a failure is only logged.
func (i *Isolator) limitRoot() {
	h := i.with(memory)
	if h == nil || i.cfg.TotalMemory == 0 {
		return
	}
	file, limit := filepath.Join(h.mount, i.cfg.Root, memoryFiles[h.version].limit), uint64(i.cfg.TotalMemory)
	value := number(limit)
	if i.cfg.TotalMemory < 0 { // running tasks keep Root, and so the limit of an earlier run
		limit, value = unlimited, map[int]string{1: "-1", 2: "max"}[h.version]
	}
	now, err := readNumber(file)
	now = i.guard.Load().withoutMargin(now)
	if err != nil || now == limit {
		return
	}
	if now < limit && !i.defaultRoot {
		i.limitKept.Do(func() {
			i.cfg.Logger.Warn("the cgroup root keeps its lower memory limit; write to the file to raise it",
				"file", file, "bytes", now, "configured", value)
		})
		return
	}
	if err := i.kernel.write(file, value); err != nil {
		i.limitFailed.Do(func() { i.cfg.Logger.Warn("failed to limit the memory of all tasks together", "err", err) })
	}
}

func (i *Isolator) handDown(h *hierarchy, dir string) error {
	if h.version == 1 || len(h.has) == 0 {
		return nil
	}
	file := filepath.Join(dir, "cgroup.subtree_control")
	ownsRoot := dir == h.mount && i.claimNamespaceRoot(dir)
	b, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	active := strings.Fields(string(b))
	for _, name := range h.has {
		if name == devices || slices.Contains(active, name) { // the first is no controller here
			continue
		}
		// Before the first write: the kernel would accept "+cpu" beside processes, and make the
		// subtree threaded.
		if procs, _ := os.ReadFile(filepath.Join(dir, "cgroup.procs")); len(procs) > 0 && (ownsRoot || i.kernel.delegated(dir)) {
			if err := i.evacuate(dir); err != nil {
				return err
			}
		}
		err := i.kernel.write(file, "+"+name)
		switch {
		case errors.Is(err, syscall.EBUSY):
			return fmt.Errorf("%s has processes, so it cannot delegate %s (move them to a cgroup of their own): %w", dir, name, err)
		case err != nil:
			return err
		}
	}
	return nil
}

// Attach moves the first process into the container's cgroups. One that has ended already is nobody's any more: how it has ended, its
// supervisor tells.
func (i *Isolator) Attach(_ context.Context, container string, pid int) error {
	g := i.group(container)
	i.mu.Lock()
	loose := i.loose[g.name]
	i.mu.Unlock()
	if loose {
		return nil
	}
	if err := i.setOOMScore(g, pid); err != nil {
		return err
	}
	if i.hasJoined(g, pid) {
		return nil
	}
	for _, h := range i.hierarchies {
		err := i.kernel.write(filepath.Join(g.in(h), "cgroup.procs"), strconv.Itoa(pid))
		if errors.Is(err, syscall.ESRCH) {
			return nil
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// Update implements isolation.Updater. The limits replace the earlier ones; the bound on memory is only raised.
func (i *Isolator) Update(_ context.Context, container string, resources resource.Resources, bounds []offer.Limit) error {
	g := i.group(container)
	err := error(nil)
	if g.pod != "" {
		err = i.update(g, resources, bounds)
	}
	if err == nil {
		err = i.set(g, i.limitsIn(g, resources, bounds), true)
	}
	if errors.Is(err, fs.ErrNotExist) {
		return nil // it has ended meanwhile, or was never known
	}
	return err
}

// Cleanup kills what is left and removes the container's cgroups. What cannot be removed in time is an error, and is tried again with every
// later call and by Recover.
func (i *Isolator) Cleanup(ctx context.Context, container string) error {
	i.retry()
	return i.discard(ctx, i.group(container))
}

// discard removes a container's cgroups, or remembers that it could not.
func (i *Isolator) discard(ctx context.Context, g group) error {
	err := i.remove(ctx, g)
	if err == nil {
		i.stopHurrying(g, true)
	}
	if g.borrows() {
		i.guard.Load().borrowersChanged()
	}
	i.mu.Lock()
	defer i.mu.Unlock()
	if err != nil {
		i.stuck[g.name] = true
	} else {
		delete(i.stuck, g.name)
		delete(i.loose, g.name)
		delete(i.nested, g.name)
		delete(i.invited, g.name)
		i.oomSurvivors.Delete(g.name)
		i.unprotected.Delete(g.name)
		i.evicted.Delete(g.name)
		i.rssPeaks.forget(g)
	}
	return err
}

// retry looks once at what could not be removed before.
func (i *Isolator) retry() {
	i.mu.Lock()
	names := slices.Collect(maps.Keys(i.stuck))
	i.mu.Unlock()
	over, cancel := context.WithCancel(context.Background())
	cancel()
	for _, name := range names {
		if i.discard(over, i.named(name)) == nil {
			i.cfg.Logger.Info("removed a cgroup that was stuck", "name", name)
		}
	}
}
