package gpu

import (
	"context"
	"errors"
	"time"

	"github.com/meros-project/meros/offer"
)

const (
	// discoveryGrace is how long after New a launch waits for devices that are expected.
	discoveryGrace = 2 * time.Minute
	discoveryPoll  = time.Second
)

// Discover looks for devices, if there are none yet, and reports whether there are some now. The
// error says why tasks cannot use the GPUs. It is nil if they are only counted, and nothing hides them.
func (i *Isolator) Discover() (found bool, err error) {
	found, err = i.discover()
	if !found && err == nil && i.confined() {
		err = errors.New("no CDI spec describes them")
	}
	return found, err
}

// discover sets cfg.Devices and cfg.Resolve once. They may be read after it has returned true.
func (i *Isolator) discover() (found bool, err error) {
	if i.cfg.Discover == nil || i.discovered.Load() {
		return true, nil
	}
	i.discovering.Lock()
	defer i.discovering.Unlock()
	if i.discovered.Load() {
		return true, nil
	}
	late, err := i.cfg.Discover()
	if err != nil || len(late.Devices) == 0 {
		return false, err
	}
	if err := late.Validate(); err != nil {
		return false, err
	}
	i.cfg.Devices = late.Devices
	i.cfg.Resolve = late.Resolve
	i.discovered.Store(true)
	return true, nil
}

// onlyCounts reports whether the devices are still unknown.
func (i *Isolator) onlyCounts() bool { return i.cfg.Discover != nil && !i.discovered.Load() }

// awaitDiscovery reports whether there are devices. A host that has just booted gets its first tasks
// before the vendor's service has described them. If expected devices stay missing, it refuses a
// container from which the host's are hidden, or the task would silently run without a GPU.
func (i *Isolator) awaitDiscovery(ctx context.Context, hidden bool) (bool, error) {
	for {
		found, err := i.discover()
		overdue := time.Since(i.created) >= discoveryGrace
		switch {
		case err == nil:
			return found, nil
		case overdue && hidden:
			return false, offer.Refuse(offer.ReasonUnsupported, "gpus: the slave cannot give tasks their devices: "+err.Error())
		case overdue:
			return false, nil
		}
		select {
		case <-time.After(discoveryPoll):
		case <-ctx.Done():
			return false, ctx.Err()
		}
	}
}
