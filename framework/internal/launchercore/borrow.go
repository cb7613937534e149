package launchercore

import (
	"cmp"
	"slices"

	"github.com/meros-project/meros/framework/internal/warmcall"
	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/core/taskcheck"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

func validateBorrow(t *core.Task, path string, cfg core.Config, scope taskcheck.Scope) error {
	if !t.Borrow || scope == taskcheck.Stored {
		return nil
	}
	if what := keepsFromBorrowing(t, cmp.Or(t.Retry, &cfg.Retry)); what != "" {
		return invalidField(path+".Borrow", true, "must be false for a task "+what+", which cannot borrow")
	}
	return nil
}

// keepsFromBorrowing completes the words "a task" with what rules out borrowing, or returns "".
func keepsFromBorrowing(t *core.Task, retry *core.Retry) string {
	run := &t.Task
	special := func(r resource.Resource) bool {
		return r.Reserved() || !isPlain(&r) || !slices.Contains(dimNames[:dimGPUs], r.Name)
	}
	switch {
	case run.Endless || run.Discovery != nil || run.Gang != "":
		return "that is a service or in a gang"
	case t.Ports > 0 || len(run.Ports) > 0 || !run.Resources.Named(resource.Ports).Empty():
		return "with ports"
	case isResident(t) || !run.Resources.Volumes().Empty():
		return "with persistent volumes"
	case run.Resources.HasGPU():
		return "with GPUs"
	case slices.ContainsFunc(run.Resources, special):
		return "with reserved or custom resources"
	case run.Resources.CPUs() == 0 || run.Resources.Mem() == 0:
		return "without both cpus and mem"
	case run.Runner != "":
		return "with a runner"
	case run.ShmSize > 0: // killing a process does not free it
		return "with its own size of /dev/shm"
	case run.Executor != nil && !warmcall.Is(run):
		return "of a custom executor"
	case run.Executor != nil && len(run.Executor.ID) > maxWorkerID:
		return "whose worker has so long an ID"
	case retry.Losses == core.Never && t.Lineage == "":
		return "that may not be repeated"
	}
	return ""
}

// mayBorrow reports whether the unit's next attempt may run on a loan.
func (u *unit) mayBorrow() bool {
	t := u.first.task
	return t.Borrow && !u.group && u.evictions < core.MaxEvictions && keepsFromBorrowing(t, &u.retry) == ""
}

// countEviction counts the end of an attempt that has lost work to preemption.
func (u *unit) countEviction() {
	if m := u.cause; m != nil && m.ran && Preempted(*m.status) {
		u.evictions = min(u.evictions+1, core.MaxEvictions)
	}
}

// whyFirm returns what the explanation of a waiting unit says about borrowing. The master says why one that
// may borrow does not.
func (u *unit) whyFirm() string {
	if u.first.task.Borrow && u.evictions >= core.MaxEvictions {
		return "; it was preempted twice, and no longer borrows"
	}
	return ""
}

// isLoan reports whether a grant for a demand is of borrowed room.
func (d *demand) isLoan(o *offer.Offer) bool {
	return d.head.first.task.Borrow && !d.head.group && len(o.Resources.Revocable()) > 0
}

// loanSlot returns the slot of a loan. Its amounts are matched as plain ones, and marked again at the launch.
func loanSlot(o *offer.Offer) *slot {
	plain := *o
	plain.Resources = slices.Clone(o.Resources)
	for i := range plain.Resources {
		plain.Resources[i].Revocable = false
	}
	s := grantSlot(&plain)
	s.loan = true
	return s
}

// borrow turns a task into one for a loan. A warm call gets a worker without firm calls, since it
// is evicted as a whole.
func borrow(t *offer.Task) {
	t.Resources = offer.AsLoan(t.Resources)
	if t.Executor != nil {
		worker := *t.Executor
		worker.ID += "~loan"
		worker.Labels = append(slices.Clip(worker.Labels), resource.Label{Key: message.BorrowerLabel})
		t.Executor = &worker
	}
}
