package image

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"

	"github.com/meros-project/meros/internal/host/confined"
	"github.com/meros-project/meros/internal/storage/unpack"
)

// Main must be called early in main. It returns at once unless this process was started as a puller; then it ends the process with os.Exit.
// slave.Supervise calls it.
func Main() {
	if !confined.InRole(roleName) {
		return
	}
	w := &worker{slave: confined.NewParent(), orders: make(chan []byte)}
	defer w.close()
	if err := w.run(); err != nil {
		w.slave.Say(answer{
			Error:       err.Error(),
			Unavailable: errors.As(err, new(unavailableError)),
			Deleted:     errors.As(err, new(deletedTagError)),
			TooLarge:    errors.As(err, new(unpack.TooLargeError)),
			Unchanged:   errors.Is(err, errUnchanged),
		})
		os.Exit(1)
	}
	os.Exit(0)
}

// A worker is a puller process.
type worker struct {
	slave   *confined.Parent
	orders  chan []byte
	job     job
	plan    *plan
	closers []func()
}

func (w *worker) close() {
	for _, c := range w.closers {
		c()
	}
}

func (w *worker) run() error {
	if err := w.slave.Job(&w.job); err != nil {
		return err
	}
	c := w.job.Config
	confinement := confined.Confinement{Owners: true, Read: c.Folders, Write: w.job.Dir, FileBytes: c.MaxImage, CPU: c.Timeout}
	if c.CAFile != "" {
		confinement.ReadFiles = []string{c.CAFile}
	}
	if err := confined.Confine(confinement); err != nil {
		return fmt.Errorf("confine the puller: %w", err)
	}
	go w.slave.Listen(w.orders)
	ctx := context.Background()
	if err := w.find(ctx); err != nil {
		return err
	}
	img := &stored{Digest: w.plan.digest, Config: w.plan.config}
	for _, l := range w.plan.layers {
		img.Layers = append(img.Layers, l.diffID)
	}
	w.slave.Say(answer{Image: img, Top: w.plan.top})
	for line := range w.orders {
		var o order
		if err := json.Unmarshal(line, &o); err != nil || o.Layer < 0 || o.Layer >= len(w.plan.layers) {
			return errors.New("malformed message from the slave")
		}
		info, err := w.unpack(ctx, o)
		if err != nil {
			return err
		}
		w.slave.Say(answer{Layer: info})
	}
	return nil
}

// find opens where the image comes from, and finds out what it is made of.
func (w *worker) find(ctx context.Context) error {
	c := w.job.Config
	ref, err := parse(c, w.job.Reference)
	if err != nil {
		return err
	}
	if ref.folder == "" {
		ref.origin = w.job.Origin
		src, err := c.pull(ref, w.job.Cached)
		if err == nil {
			src.outage.hasFallback = w.job.HasFallback
			w.plan, err = c.plan(ctx, src)
			switch {
			case src.revalidator.unchanged.Load(): // whatever the Opener made of the error
				err = errUnchanged
			case err != nil && src.revalidator.deleted.Load():
				err = deletedTagError{err}
			case err != nil && src.outage.seen.Load():
				err = unavailableError{err}
			case err == nil:
				for i := range w.plan.layers {
					w.plan.layers[i].fromMirror = ref.origin != ""
				}
			}
		}
		return err
	}
	if !ref.archive {
		root, err := ref.root()
		if err != nil {
			return err
		}
		w.closers = append(w.closers, func() { _ = root.Close() })
		w.plan, err = c.planFolder(ctx, root, ref.tag)
		return err
	}
	f, err := ref.open()
	if err != nil {
		return err
	}
	defer f.Close()
	dir := filepath.Join(w.job.Dir, "archive")
	if err := os.Mkdir(dir, 0o700); err != nil {
		return err
	}
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	w.closers = append(w.closers, func() { _ = root.Close() })
	if err := untar(ctx, root, f, unpack.Options{MaxBytes: c.MaxImage, MaxEntries: 64 << 10}); err != nil {
		return err
	}
	w.plan, err = c.planFolder(ctx, root, ref.tag)
	return err
}

// unpack downloads a layer, checks it and unpacks it to where the slave takes it from.
func (w *worker) unpack(ctx context.Context, o order) (*layerInfo, error) {
	dir := filepath.Join(w.job.Dir, strconv.Itoa(o.Layer), "fs")
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, err
	}
	root, err := os.OpenRoot(dir)
	if err != nil {
		return nil, err
	}
	defer root.Close()
	found := &whiteouts{removed: map[string]bool{}, opaque: map[string]bool{}}
	if err := w.job.Config.stream(ctx, &w.plan.layers[o.Layer], root, found, o.Most); err != nil {
		return nil, err
	}
	return found.settle(root)
}
