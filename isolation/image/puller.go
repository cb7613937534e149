package image

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync/atomic"

	"github.com/meros-project/meros/internal/host/confined"
)

// A puller is the slave's side of the process that looks at what strangers have made. Its folder is removed by who has made it.
type puller struct {
	*confined.Child
	ctx  context.Context
	dir  string
	hold *confined.Hold
}

// pullers counts those that were ever started by this process, so that each is held by itself.
var pullers atomic.Int64

// forPuller returns the configuration with ref's own login or directory, and no other.
func (c StoreConfig) forPuller(ctx context.Context, ref *reference) (StoreConfig, error) {
	r := ref.registry
	c.Registries = nil
	c.Folders = nil
	if ref.folder != "" {
		c.Folders = []string{ref.folder}
		return c, nil
	}
	if r.User == "" && r.Password == "" && c.Credentials != nil {
		var err error
		if r.User, r.Password, err = c.Credentials(ctx, r.Host); err != nil {
			return c, fmt.Errorf("credentials for %s: %s", r.Host, confined.Tame(err.Error()))
		}
	}
	c.Registries = []Registry{r}
	return c, nil
}

// start starts a puller, which ends with ctx. The caller closes it.
func (j job) start(ctx context.Context) (*puller, error) {
	hold, err := confined.NewHold(ctx, j.Config.Holder, "puller", fmt.Sprint("pull.", pullers.Add(1)), j.Config.Memory)
	if err != nil {
		return nil, err
	}
	child, err := confined.StartChild(ctx, roleName, maxLine)
	if err != nil {
		hold.Release()
		return nil, err
	}
	p := &puller{Child: child, ctx: ctx, dir: j.Dir, hold: hold}
	if err := hold.Attach(ctx, child); err != nil {
		p.close()
		return nil, err
	}
	child.Tell(j)
	return p, nil
}

// hear waits for an answer.
func (p *puller) hear() (answer, error) {
	var a answer
	err := p.Hear(&a)
	switch {
	case p.ctx.Err() != nil:
		return a, p.ctx.Err()
	case errors.Is(err, io.EOF):
		ended := p.End()
		if err := p.hold.Broken(); err != nil {
			return a, err
		}
		return a, fmt.Errorf("the puller exited without a report: %s", ended)
	case err != nil:
		return a, errNonsense
	case a.Unchanged:
		return a, errUnchanged
	case a.Deleted:
		return a, deletedTagError{errors.New(confined.Tame(a.Error))}
	case a.Unavailable:
		return a, unavailableError{errors.New(confined.Tame(a.Error))}
	case a.TooLarge:
		return a, errors.New(confined.Tame(a.Error) + sizeAdvice)
	case a.Error != "":
		return a, errors.New(confined.Tame(a.Error))
	}
	return a, nil
}

var errNonsense = fmt.Errorf("the puller %w", confined.ErrNonsense)

// image waits for what the job's image is made of.
func (p *puller) image() (_ *stored, top string, err error) {
	a, err := p.hear()
	if err != nil {
		return nil, "", err
	}
	if a.Image == nil {
		return nil, "", errNonsense
	}
	for _, digest := range append([]string{a.Image.Digest}, a.Image.Layers...) {
		if _, err := hexOf(digest); err != nil {
			return nil, "", err
		}
	}
	return a.Image, a.Top, nil
}

// layer has a layer unpacked in the puller's folder.
func (p *puller) layer(n int, most int64) (*layerInfo, error) {
	p.Tell(order{Layer: n, Most: most})
	a, err := p.hear()
	if err == nil && a.Layer == nil {
		err = errNonsense
	}
	return a.Layer, err
}

// close ends the puller, and returns when it has ended.
func (p *puller) close() {
	p.Kill()
	p.End()
	p.hold.Release()
}
