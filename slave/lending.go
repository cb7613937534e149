package slave

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/core/slavecore"
	"github.com/meros-project/meros/internal/host/cgrouptree"
	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/offer/resource"
)

const (
	defaultLendHistory, minLendHistory, maxLendHistory = time.Hour, 10 * time.Second, 7 * 24 * time.Hour

	lendingSampleEvery = time.Second
)

func (c Config) lendHistory() time.Duration {
	if !c.Lend {
		return 0
	}
	return cmp.Or(c.LendHistory, defaultLendHistory)
}

func (c Config) validateLending() error {
	switch history := c.lendHistory(); {
	case !c.Lend && c.LendHistory != 0:
		return fmt.Errorf("field LendHistory is %v (allowed: only together with Lend)", c.LendHistory)
	case !c.Lend:
	case history < minLendHistory || history > maxLendHistory:
		return fmt.Errorf("field LendHistory is %v (allowed: %v to %v)", history, minLendHistory, maxLendHistory)
	case c.Runner != nil || len(c.Runners) > 0:
		return errors.New("field Lend is set, but so is Runner or Runners, whose tasks the slave cannot measure (allowed: one of them)")
	case len(c.Isolators) > 0 && !slices.Contains(c.Isolators, "cgroup"):
		return errors.New("field Lend is set, but Isolators lacks cgroup (allowed: with cgroup)")
	case c.Cgroup.TotalMemory < 0:
		return errors.New("field Lend is set, but Cgroup.TotalMemory is negative (allowed: with a limit, at which borrowers are evicted)")
	case len(c.Resources.Revocable()) > 0:
		return errors.New("field Lend is set, but Resources has revocable ones (allowed: one of them)")
	}
	return nil
}

// lending does the I/O for internal/core/slavecore/lending.go. Its zero value does nothing.
type lending struct {
	cgroups *cgrouptree.Lender // nil unless the slave lends
	log     *slog.Logger
	limits  chan resource.Scalar // the latest that is not applied yet
}

func (l *lending) open(cfg Config, chain isolation.Chain) (err error) {
	if !cfg.Lend {
		return nil
	}
	l.log, l.limits = cfg.Logger, make(chan resource.Scalar, 1)
	for _, iso := range chain {
		if cgroups, ok := iso.(*cgrouptree.Isolator); ok {
			l.cgroups, err = cgrouptree.NewLender(cgroups)
			return err
		}
	}
	return errors.New("slave: cannot lend without the cgroup isolator, which needs Linux and root or a delegated cgroup")
}

func (l *lending) close() {
	if l.cgroups != nil {
		l.cgroups.Close()
	}
}

// setLimit does not wait for the kernel. Only the loop's goroutine calls it.
func (l *lending) setLimit(mem resource.Scalar) {
	select {
	case <-l.limits:
	default:
	}
	l.limits <- mem
}

// run measures the tasks and limits the borrowers until ctx ends.
func (l *lending) run(ctx context.Context, report func(...slavecore.Event)) {
	if l.cgroups == nil {
		return
	}
	ticker := time.NewTicker(lendingSampleEvery)
	defer ticker.Stop()
	limit, failing := resource.Scalar(-1), false
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
			report(measurement(l.cgroups.Measure()))
		case limit = <-l.limits:
		}
		if limit < 0 {
			continue
		}
		err := l.cgroups.Limit(message.BytesOf(limit))
		if err != nil && !failing {
			l.log.Warn("failed to limit the memory of borrowers; will retry", "err", err)
		}
		failing = err != nil
	}
}

func measurement(u cgrouptree.LentUse, err error) slavecore.Measured {
	if err != nil {
		return slavecore.Measured{Error: err.Error()}
	}
	mem := func(bytes uint64) resource.Scalar { return resource.Scalar(bytes >> 10 * 1000 >> 10) }
	return slavecore.Measured{OwnerCPUs: resource.Scalar(u.OwnerCPUs * 1000), OwnerMem: mem(u.OwnerMemory), BorrowerMem: mem(u.BorrowerMemory),
		PinnedMem: mem(u.PinnedMemory), TotalMem: mem(u.TotalMemory)}
}
