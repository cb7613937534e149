package fetch

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/meros-project/meros/internal/base/plain"
	"github.com/meros-project/meros/internal/base/streak"
	"github.com/meros-project/meros/internal/host/confined"
	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/offer"
)

// An Isolator fetches the URIs of commands. It comes after the isolator that decides on the task's user.
type Isolator struct {
	cfg   Config
	cache *cache
	slots slots

	fetchers atomic.Int64 // so far

	// A repeat starts from the first byte, so the default time limit grows with each timeout of
	// the same URIs.
	extendsTimeout bool
	timeouts       streak.Set
}

var (
	_ isolation.Isolator  = (*Isolator)(nil)
	_ isolation.Provider  = (*Isolator)(nil)
	_ isolation.Recoverer = (*Isolator)(nil)
	_ isolation.Enforcer  = (*Isolator)(nil)
	_ isolation.Lacker    = (*Isolator)(nil)
)

// New returns an Isolator. It fails if Config.Validate does.
func New(cfg Config) (*Isolator, error) {
	cfg = plain.Clone(cfg)
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	f := &Isolator{cfg: cfg.withDefaults(), extendsTimeout: cfg.Timeout == 0}
	f.slots.total = f.cfg.AtOnce
	if f.cfg.Cache != "" {
		f.cache = newCache(f.cfg.Cache, f.cfg.CacheBytes)
	}
	return f, nil
}

// Name implements isolation.Isolator.
func (*Isolator) Name() string { return "fetch" }

// Enforces implements isolation.Enforcer.
func (*Isolator) Enforces() []isolation.Feature { return []isolation.Feature{isolation.FeatureURIs} }

// Lacks implements isolation.Lacker.
func (*Isolator) Lacks() []string {
	if confined.Landlocked() {
		return nil
	}
	return []string{"no Landlock of Linux 5.19 or later, so the fetcher is confined only by its user's rights and its own checks"}
}

// Recover empties the cache: what an earlier run has left may be half a file.
func (f *Isolator) Recover(context.Context, []isolation.Recovered) error {
	if f.cache == nil {
		return nil
	}
	return f.cache.empty()
}

// Prepare refuses what can be refused without looking at it.
func (f *Isolator) Prepare(_ context.Context, spec *isolation.Spec, _ *isolation.Plan) error {
	if spec.Command == nil {
		return nil
	}
	_, err := f.items(spec.Command.URIs)
	return err
}

func (f *Isolator) items(uris []offer.URI) ([]item, error) {
	if err := offer.ValidateURIs(uris); err != nil {
		return nil, err
	}
	items := make([]item, 0, len(uris))
	for i := range uris {
		u := &uris[i]
		name, err := fileName(u)
		if path, local := filePath(u.Value); err == nil && local {
			_, _, err = allowedFile(f.cfg.Files, path)
		}
		if err != nil {
			return nil, fmt.Errorf("%s: %w", show(u.Value), err)
		}
		items = append(items, item{URI: u.Value, HostRoot: u.HostRoot, Name: name, Extract: u.Extract, Executable: u.Executable})
	}
	return items, nil
}

// Provides implements isolation.Provider.
func (*Isolator) Provides(spec *isolation.Spec) bool {
	return spec.Command != nil && len(spec.Command.URIs) > 0
}

// Provide fetches the URIs into the sandbox. An error names the URI and says what was wrong with it.
func (f *Isolator) Provide(ctx context.Context, spec *isolation.Spec, plan *isolation.Plan) error {
	if !f.Provides(spec) {
		return nil
	}
	items, err := f.items(spec.Command.URIs)
	if err != nil {
		return err
	}
	key := sha256.Sum256(fmt.Append(nil, spec.Command.URIs))
	owner := tenant{framework: spec.Framework, role: spec.Role, user: spec.User}
	t := &turns{f: f, tenant: owner, timeout: f.cfg.Timeout * time.Duration(f.timeouts.Factor(key))}
	err = f.fetch(ctx, t, spec, plan, items)
	if f.extendsTimeout && (err == nil || t.spent >= t.timeout) {
		f.timeouts.Record(key, err)
	}
	return err
}

func (f *Isolator) fetch(ctx context.Context, t *turns, spec *isolation.Spec, plan *isolation.Plan, items []item) error {
	j := &job{Config: f.cfg, User: plan.User}
	j.Sandbox, j.Items = spec.Sandbox, items
	// A custom runner, whose plan has no directory, might follow an absolute link with the slave's rights.
	j.AbsoluteLinks = plan.Directory != ""
	j.VolumeLinks = volumeLinks(spec)
	if f.cfg.DiskLimit != nil {
		j.Disk = f.cfg.DiskLimit(spec.Container)
	}
	files, release, err := f.cached(ctx, t, plan.User, spec.Command.URIs, items)
	defer release()
	if err != nil {
		return err
	}
	return t.work(ctx, j, files, nil)
}

// volumeLinks returns the links in a sandbox that stand for persistent volumes, on a slave that mounts none.
func volumeLinks(spec *isolation.Spec) (links []string) {
	add := func(name string) {
		if info, err := os.Lstat(filepath.Join(spec.Sandbox, name)); err == nil && info.Mode()&os.ModeSymlink != 0 {
			links = append(links, name)
		}
	}
	for _, r := range spec.Resources.Volumes() {
		add(r.Volume.ContainerPath)
	}
	for _, v := range spec.Volumes {
		add(v.ContainerPath)
	}
	return links
}

// turns are those of one task, whose time runs while it has one.
type turns struct {
	f       *Isolator
	tenant  tenant
	timeout time.Duration

	mu    sync.Mutex
	has   int
	since time.Time
	spent time.Duration
}

// begin returns how much of its time a task with another turn has left.
func (t *turns) begin() time.Duration {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.has++; t.has == 1 {
		t.since = time.Now()
	}
	return t.timeout - t.spent - time.Since(t.since)
}

func (t *turns) end() {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.has--; t.has == 0 {
		t.spent += time.Since(t.since)
	}
}

// work waits for its turn.
func (t *turns) work(ctx context.Context, j *job, files []*os.File, room func(int64) bool) error {
	done, err := t.f.slots.acquire(ctx, t.tenant)
	if err != nil {
		return err
	}
	defer done()
	f := t.f
	j.Timeout = t.timeout
	j.Left = t.begin()
	defer t.end()
	if j.Left <= 0 {
		return j.late()
	}
	h, err := confined.NewHold(ctx, f.cfg.Holder, "fetcher", fmt.Sprint("fetch.", f.fetchers.Add(1)), f.cfg.Memory)
	if err != nil {
		return err
	}
	defer h.Release()
	return work(ctx, j, files, room, h)
}

// cached brings what may be cached into the cache, and opens it. What the cache has no room for is left to be downloaded.
func (f *Isolator) cached(ctx context.Context, t *turns, u *isolation.User, uris []offer.URI, items []item) (files []*os.File, release func(), err error) {
	entries := make([]*entry, len(uris))
	release = func() {
		for _, file := range files {
			_ = file.Close()
		}
		for _, e := range entries {
			if e != nil {
				f.cache.release(e)
			}
		}
	}
	if f.cache == nil {
		return nil, release, nil
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var wg sync.WaitGroup
	for i := range uris {
		if !uris[i].Cache {
			continue
		}
		wg.Go(func() {
			name := uris[i].Value
			if root := uris[i].HostRoot; root != "" { // a task without it may have cached what lies outside
				name += " " + root
			}
			var err error
			entries[i], err = f.cache.get(ctx, keyOf(u, name), func(ctx context.Context, into *os.File, room func(int64) bool) error {
				j := &job{Config: f.cfg, User: u}
				j.Items, j.AskRoom = []item{{URI: uris[i].Value, HostRoot: uris[i].HostRoot, Descriptor: 3}}, true
				return t.work(ctx, j, []*os.File{into}, room)
			})
			if err != nil && !errors.Is(err, errNoRoom) {
				cancel(err) // the first one is told; the others need not go on
			}
		})
	}
	wg.Wait()
	if err := context.Cause(ctx); err != nil {
		return nil, release, err
	}
	for i, e := range entries {
		if e == nil {
			continue
		}
		if file, err := f.cache.open(e); err == nil {
			files = append(files, file)
			items[i].Descriptor = 2 + len(files)
		}
	}
	return files, release, nil
}

// Attach implements isolation.Isolator; what is fetched is there by then.
func (*Isolator) Attach(context.Context, string, int) error { return nil }

// Cleanup implements isolation.Isolator; what was fetched is the sandbox's.
func (*Isolator) Cleanup(context.Context, string) error { return nil }
