package task

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strconv"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

func (o Options) validateConcurrency() error {
	switch {
	case o.Concurrency < 0:
		return fmt.Errorf("task: Options.Concurrency is %d (allowed: at least 1, or 0 for the default)", o.Concurrency)
	case o.Concurrency <= 1:
		return nil
	case !o.Warm:
		return fmt.Errorf("task: Options.Concurrency is %d (allowed: only together with Warm)", o.Concurrency)
	}
	for _, r := range o.withDefaults().Resources {
		if r.Name != resource.CPUs && r.Name != resource.Mem {
			return fmt.Errorf("task: Options.Resources has %.80q (allowed with Concurrency: cpus and mem)", r.Name)
		}
		if r.Scalar < resource.Scalar(o.Concurrency) {
			return fmt.Errorf("task: Options.Concurrency is %d (allowed with %s:%v: at most %d, since a call reserves at least 0.001)",
				o.Concurrency, r.Name, r.Scalar, int64(r.Scalar))
		}
	}
	return nil
}

// perCall returns what one call reserves and what it may use. A call that is alone in its worker needs
// the whole as its limit; the slave keeps several from adding theirs up.
func (o Options) perCall() (resource.Resources, []offer.Limit) {
	if o.Concurrency <= 1 {
		return o.Resources, o.Limits
	}
	fraction, limits := slices.Clone(o.Resources), slices.Clone(o.Limits)
	for i, r := range o.Resources {
		fraction[i].Scalar /= resource.Scalar(o.Concurrency)
		if !slices.ContainsFunc(limits, func(l offer.Limit) bool { return l.Name == r.Name }) {
			limits = append(limits, offer.Limit{Name: r.Name, Amount: o.Resources.Scalar(r.Name)})
		}
	}
	return fraction, limits
}

// markShared tells the slave that a worker's calls share their limits. Only calls with equal limits
// can, so others get another worker.
func (o Options) markShared(e *offer.Executor) {
	if o.Concurrency <= 1 {
		return
	}
	_, limits := o.perCall()
	h := sha256.New()
	for _, l := range limits {
		fmt.Fprintf(h, "%q %d\n", l.Name, int64(l.Amount))
	}
	e.ID += offer.ExecutorID(fmt.Sprintf("=%dx%x", o.Concurrency, h.Sum(nil)[:4]))
	e.Labels = []resource.Label{{Key: message.ConcurrencyLabel, Value: strconv.Itoa(o.Concurrency)}}
}
