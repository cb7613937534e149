package volumes

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
	"time"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/core/slavecore"
	"github.com/meros-project/meros/internal/storage/volumetar"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// volumeInspection bounds the measuring of volumes for one batch of the master's messages. Later
// messages, pings among them, must not overtake an operation.
const volumeInspection = 2 * time.Second

// A Guard inspects the volumes of the operations in one batch.
type Guard struct {
	s        *Set
	deadline time.Time // zero before the first measurement
}

// NewGuard returns the Guard for a batch.
func (s *Set) NewGuard() Guard { return Guard{s: s} }

// AppendObjection adds an event if m would harm the content of a volume, or if that is unknown.
func (g *Guard) AppendObjection(ctx context.Context, events []slavecore.Event, m message.Message) []slavecore.Event {
	apply := slavecore.Guarded(m)
	if apply == nil {
		return events
	}
	for _, volume := range apply.Operation.Resources.Volumes() {
		if err := g.inspect(ctx, apply.Operation.Kind, &volume); err != nil {
			why := fmt.Sprintf("volume %s: %v", volume.Volume.ID, err)
			return append(events, slavecore.ContentInTheWay{Operation: apply.UUID, Why: why})
		}
	}
	return events
}

func (g *Guard) inspect(ctx context.Context, kind offer.OperationKind, volume *resource.Resource) error {
	dir, err := g.s.Dir(volume)
	if err != nil {
		return err
	}
	if g.s.copies.restoring(dir) {
		return errors.New("is being restored")
	}
	if g.s.hasVanished(dir) {
		return errVanished
	}
	switch empty, err := isEmptyVolume(dir); {
	case empty || err != nil:
		return err
	case kind == offer.OperationDestroyEmpty:
		return errors.New("is not empty")
	}
	if g.deadline.IsZero() {
		g.deadline = time.Now().Add(volumeInspection)
	}
	ctx, cancel := context.WithDeadline(ctx, g.deadline)
	defer cancel()
	bytes, err := measureVolume(ctx, dir)
	if err != nil {
		return fmt.Errorf("measure it within %v: %w", volumeInspection, err)
	}
	if used := resource.Units((bytes + 1<<20 - 1) >> 20); used > volume.Scalar {
		return fmt.Errorf("holds %v MiB, more than the new size of %v", used, volume.Scalar)
	}
	return nil
}

func isEmptyVolume(dir string) (bool, error) {
	f, err := os.Open(dir)
	if err == nil {
		defer f.Close()
		_, err = f.Readdirnames(1)
	}
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, io.EOF) {
		return true, nil
	}
	return false, err
}

// measureVolume adds up the bytes in a volume's files.
func measureVolume(ctx context.Context, dir string) (sum int64, err error) {
	err = walkVolume(ctx, dir, func(_ *os.Root, _ string, info fs.FileInfo) error {
		if info.Mode().IsRegular() {
			sum += volumetar.UsedBytes(info)
		}
		return nil
	})
	return sum, err
}

func (c *volumeCopies) restoring(dir string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.ContainsFunc(c.open, func(v *volumeCopy) bool { return v.restore && v.dir == dir })
}
