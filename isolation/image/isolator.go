package image

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"sync"
	"time"

	"github.com/meros-project/meros/internal/base/plain"
	"github.com/meros-project/meros/internal/core/offercheck"
	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/offer"
)

// Config is the configuration of the image isolator. Only Store.Dir is required.
type Config struct {
	// Store says which images there may be, and where they are kept. The root folders of containers are in its Dir too, which is required.
	// Defaults to what StoreConfig says otherwise.
	Store StoreConfig
	// AllowRoot lets a container run as the host's user 0 or group 0. Root in a user namespace does not
	// need it. Defaults to false.
	AllowRoot bool
	// Copy gives each container a copy of its image even where overlayfs works. Defaults to false.
	Copy bool
	// AtOnce bounds how many root folders are made at the same time, and likewise the pulls of new
	// images and the lookups of cached ones. Defaults to 8.
	AtOnce int
	// Logger receives warnings, such as a registry that is unavailable. Defaults to none.
	Logger *slog.Logger `json:"-"`
}

// Validate reports the first field that cannot be used.
func (c Config) Validate() error {
	if c.AtOnce < 0 {
		return fmt.Errorf("image: config: AtOnce is %d (allowed: more than zero)", c.AtOnce)
	}
	return c.Store.Validate()
}

// An Isolator makes the root folders of containers that have an image. It comes after the isolator that decides what is run as whom, and
// before those that work as that user. It does not make the folder the container's root: the plan names it.
type Isolator struct {
	cfg   Config
	store *imageStore
	slots chan struct{}
	copy  string // why there is no overlayfs; empty where there is

	mu       sync.Mutex
	mappings map[isolation.IDMap]*mapping // nil where ID-mapped layers do not work
}

// A mapping shows layers with the owners of a container's user namespace.
type mapping struct {
	ids    isolation.IDMap
	ns     *os.File
	attach bool // overlayfs takes attached mounts only, as before Linux 6.15
}

var (
	_ isolation.Isolator  = (*Isolator)(nil)
	_ isolation.Provider  = (*Isolator)(nil)
	_ isolation.Recoverer = (*Isolator)(nil)
	_ isolation.Enforcer  = (*Isolator)(nil)
	_ isolation.Lacker    = (*Isolator)(nil)
)

// New returns an Isolator. It fails on other systems than Linux. Without root it must come after
// the namespace isolator in a chain.
func New(cfg Config) (*Isolator, error) {
	cfg = plain.Clone(cfg)
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	cfg.AtOnce = cmp.Or(cfg.AtOnce, 8)
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	if runtime.GOOS != "linux" {
		return nil, fmt.Errorf("image: not supported on %s", runtime.GOOS)
	}
	if err := os.MkdirAll(cfg.Store.Dir, 0o700); err != nil {
		return nil, fmt.Errorf("image: %w", err)
	}
	real, err := filepath.EvalSymlinks(cfg.Store.Dir) // as the list of mounts has it
	if err != nil {
		return nil, fmt.Errorf("image: %w", err)
	}
	cfg.Store.Dir = real
	i := &Isolator{cfg: cfg, slots: make(chan struct{}, cfg.AtOnce), mappings: map[isolation.IDMap]*mapping{}}
	if i.store, err = openStore(cfg.Store); err != nil {
		return nil, err
	}
	i.store.log = cfg.Logger
	i.store.pullSlots = make(chan struct{}, cfg.AtOnce)
	i.store.lookupSlots = make(chan struct{}, cfg.AtOnce)
	if err := os.MkdirAll(i.store.path("roots"), 0o700); err != nil {
		return nil, fmt.Errorf("image: %w", err)
	}
	if cfg.Copy {
		return i, nil
	}
	if err := makeMountPoints(i.store.path(mountPointsName)); err != nil {
		return nil, fmt.Errorf("image: %w", err)
	}
	if i.copy, err = i.probe(); err != nil {
		return nil, fmt.Errorf("image: %w", err)
	}
	return i, nil
}

// Name implements isolation.Isolator.
func (*Isolator) Name() string { return "image" }

// Enforces implements isolation.Enforcer.
func (*Isolator) Enforces() []isolation.Feature { return []isolation.Feature{isolation.FeatureImage} }

// Lacks implements isolation.Lacker.
func (i *Isolator) Lacks() []string {
	if i.copy != "" {
		return []string{"no overlayfs (" + i.copy + "), so that each container gets a copy of its image"}
	}
	return nil
}

// Recover implements isolation.Recoverer: what was made for containers that are not known any more is removed. What cannot be
// removed is left to the next run: no container may keep a slave from starting.
func (i *Isolator) Recover(_ context.Context, running []isolation.Recovered) error {
	var known []string
	keep := map[string]bool{}
	for _, r := range running {
		known = append(known, r.Spec.Container)
		keep[filepath.Base(i.dir(r.Spec.Container))] = true
	}
	entries, err := os.ReadDir(i.store.path("roots"))
	if err != nil {
		return fmt.Errorf("image: %w", err)
	}
	for _, e := range entries {
		if keep[e.Name()] {
			continue
		}
		if err := removeRoot(i.store.path("roots", e.Name())); err != nil {
			i.cfg.Logger.Error("failed to remove a container's root file system; will retry at the next start", "name", e.Name(), "err", err)
		}
	}
	return i.store.Recover(known)
}

// Prepare refuses what can be refused without looking at it.
func (i *Isolator) Prepare(_ context.Context, spec *isolation.Spec, _ *isolation.Plan) error {
	if spec.Image == nil {
		return nil
	}
	if err := offercheck.ValidateImage(spec.Image); err != nil {
		return offer.Refuse(offer.ReasonInvalidField, err.Error())
	}
	_, err := parse(i.store.cfg, spec.Image.Reference)
	if err == nil {
		return nil
	}
	reason := offer.ReasonInvalidField
	if no := notAllowed(""); errors.As(err, &no) {
		reason = offer.ReasonForbidden
	}
	return offer.Refuse(reason, fmt.Sprintf("image %.200s: %v", spec.Image.Reference, err))
}

// Provides implements isolation.Provider.
func (*Isolator) Provides(spec *isolation.Spec) bool { return spec.Image != nil }

// Provide brings the image and makes the root folder from it. An error names the image and says what was wrong with it.
func (i *Isolator) Provide(ctx context.Context, spec *isolation.Spec, plan *isolation.Plan) error {
	if spec.Image == nil {
		return nil
	}
	if rootless() && (plan.Namespaces == nil || plan.IDMap == nil) {
		return offer.Refuse(offer.ReasonUnsupported, "image: needs root or the namespace isolator")
	}
	u, err := i.store.GetImage(ctx, spec.Container, *spec.Image)
	if err != nil {
		return err
	}
	select {
	case i.slots <- struct{}{}:
	case <-ctx.Done():
		return ctx.Err()
	}
	defer func() { <-i.slots }()
	dir, ids := i.dir(spec.Container), plan.IDMap
	if spec.User != "" && !rootless() && (i.cfg.AllowRoot || !namesRoot(spec.User)) {
		ids = nil // the task's user is one of the host's, so that its volumes keep their owner
	}
	if err := removeRoot(dir); err != nil { // of an attempt that was cut off
		return err
	}
	if err := i.provision(ctx, u, dir, ids, plan); err != nil {
		return err
	}
	noteReplacedAddress(spec, &u.Config)
	if err := i.applySettings(spec, plan, &u.Config, rootOf(dir), ids); err != nil {
		return fmt.Errorf("image %.200s: %w", spec.Image.Reference, err)
	}
	plan.Rootfs = rootOf(dir)
	return nil
}

// Attach implements isolation.Isolator; the root folder is there by then.
func (*Isolator) Attach(context.Context, string, int) error { return nil }

// Cleanup implements isolation.Isolator.
func (i *Isolator) Cleanup(_ context.Context, container string) error {
	if err := removeRoot(i.dir(container)); err != nil {
		return err
	}
	return i.store.Release(container)
}

// Collect throws out the images that nobody has used for so long. Those in use stay.
func (i *Isolator) Collect(age time.Duration) error { return i.store.CollectOlder(age) }

// Written is the folder that takes what a container writes to its root, and how many bytes of it are the image's. It is empty for a container
// that has no root folder here.
func (i *Isolator) Written(container string) (dir string, images uint64) {
	return written(i.dir(container))
}

// dir is where everything is that is made for a container.
func (i *Isolator) dir(container string) string { return i.store.path("roots", nameOf(container)) }
