package queue

import (
	"slices"

	"github.com/meros-project/meros/framework/internal/launchercore"
	"github.com/meros-project/meros/framework/internal/sparse"
	"github.com/meros-project/meros/framework/internal/warmcall"
	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// A Preparer validates and encodes specs. A plain warm call that is like the last one of its function
// reuses that one's validation, encoding and copy. It is safe for concurrent use.
type Preparer struct {
	sparse.Encoder

	last sparse.Memo // of *preparedTemplate, by function
}

// A preparedTemplate is valid under cfg, and shares no memory with a submitter. It is never changed.
type preparedTemplate struct {
	cfg  *core.Config
	task core.Task // without ID and Data
	text []byte
}

func (p *Preparer) prepare(s Spec, cfg *core.Config) (item, error) {
	t := s.Task
	if t == nil || !isPlainCall(t) {
		return prepareItem(s, cfg, &p.Encoder)
	}

	last, _ := p.last.Load(t.Task.Name).(*preparedTemplate)
	if last != nil && last.cfg == cfg && sameCall(t, &last.task) && hasValidOwnFields(t) {
		return item{Spec: s, text: last.text, prepared: &last.task}, s.validateText()
	}

	it, err := prepareItem(s, cfg, &p.Encoder)
	hasOnlyAmounts := slices.EqualFunc(t.Task.Resources, t.Task.Resources, sameScalar)
	if err == nil && hasOnlyAmounts && len(it.text) <= offer.MaxText {
		last = &preparedTemplate{cfg: cfg, task: copyTemplate(*t), text: it.text}
		p.last.Store(t.Task.Name, last)
		it.prepared = &last.task
	}
	return it, err
}

// copyTemplate returns a deep copy of a plain call whose resources are amounts, without its own fields.
func copyTemplate(t core.Task) core.Task {
	setOwnFields(&t, &core.Task{})
	if t.Retry != nil {
		t.Retry = new(*t.Retry)
	}
	k := &t.Task
	k.Resources, k.Limits = slices.Clone(k.Resources), slices.Clone(k.Limits)
	k.Executor = new(*k.Executor)
	k.Executor.Labels = slices.Clone(k.Executor.Labels)
	return t
}

// hasValidOwnFields reports whether a plain call is valid if its template is. A call near the size limit
// is left to the full validation.
func hasValidOwnFields(t *core.Task) bool {
	validID := len(t.Task.ID) <= core.MaxTaskID && offer.ValidateID("id", string(t.Task.ID)) == nil
	return validID && !warmcall.IsSlot(t.Task.ID) && len(t.Task.Data) <= core.MaxTaskBytes/2
}

// isPlainCall reports whether a task is a warm call with no other fields than its ID, its Data and those
// that sameCall compares.
func isPlainCall(c *core.Task) bool {
	t, e := &c.Task, c.Task.Executor
	if !warmcall.Is(t) {
		return false
	}
	name, _ := warmcall.Split(t.Data)
	lists := len(c.AcceptedRoles) + len(c.Constraints) + len(c.Preferences) + len(c.Volumes) + len(c.VolumeLabels) +
		len(t.Labels) + len(t.Volumes) + len(t.Ports) + len(t.Rlimits) + len(t.Secrets) +
		len(e.Resources) + len(e.Data) + len(e.Volumes)
	if string(name) != t.Name || lists > 0 || launchercore.QueueFieldOfTask(c) != "" {
		return false
	}

	noProcess := c.Process == nil && t.Command == nil && t.Image == nil && e.Command == nil && e.Image == nil
	noChecks := c.Unreachable == nil && t.Check == nil && t.Health == nil && t.Warning == nil
	noWiring := t.Streams == nil && t.Discovery == nil && t.Resolver == nil && t.Files == nil
	return noProcess && noChecks && noWiring
}

// sameCall reports whether two plain calls have one template. TestPreparer_NoticesEveryField fails for a
// new field that neither it nor isPlainCall reads.
func sameCall(a, b *core.Task) bool {
	return samePlacement(a, b) && sameKernelTask(&a.Task, &b.Task) && sameWorker(a.Task.Executor, b.Task.Executor)
}

func samePlacement(a, b *core.Task) bool {
	sameRetry := a.Retry == b.Retry || a.Retry != nil && b.Retry != nil && *a.Retry == *b.Retry
	return sameRetry &&
		a.Role == b.Role &&
		a.Priority == b.Priority &&
		a.Preempt == b.Preempt &&
		a.Borrow == b.Borrow &&
		a.Patient == b.Patient &&
		a.Policy == b.Policy &&
		a.Ports == b.Ports &&
		a.Set == b.Set &&
		a.Slave == b.Slave &&
		a.Backoff == b.Backoff &&
		a.Lineage == b.Lineage &&
		a.LastRetry == b.LastRetry &&
		a.VolumesOnly == b.VolumesOnly &&
		a.Home == b.Home &&
		a.Attempts == b.Attempts
}

func sameKernelTask(a, b *offer.Task) bool {
	return a.Name == b.Name &&
		a.SlaveID == b.SlaveID &&
		slices.EqualFunc(a.Resources, b.Resources, sameScalar) &&
		slices.Equal(a.Limits, b.Limits) &&
		a.Function == b.Function &&
		a.Kill == b.Kill &&
		a.MaxCompletion == b.MaxCompletion &&
		a.Lease == b.Lease &&
		a.Network == b.Network &&
		a.ShareCgroups == b.ShareCgroups &&
		a.Hostname == b.Hostname &&
		a.Priority == b.Priority &&
		a.Gang == b.Gang &&
		a.Budget == b.Budget &&
		a.WorkingDir == b.WorkingDir &&
		a.ShmSize == b.ShmSize &&
		a.Endless == b.Endless &&
		a.StopSignal == b.StopSignal &&
		a.DiskIO == b.DiskIO &&
		a.Runner == b.Runner &&
		a.Principal == b.Principal
}

// sameScalar is false for any resource but a plain amount.
func sameScalar(a, b resource.Resource) bool {
	isAmount := func(r *resource.Resource) bool {
		hasLists := len(r.Ranges)+len(r.Set)+len(r.Reservations) > 0
		isVolume := r.Volume != nil || r.Shared || r.SharedCount != 0
		return r.Type == resource.ScalarType && !hasLists && !isVolume && !r.Revocable
	}
	return isAmount(&a) && isAmount(&b) && a.Name == b.Name && a.Scalar == b.Scalar
}

func sameWorker(a, b *offer.Executor) bool {
	return a.ID == b.ID &&
		a.Name == b.Name &&
		a.ShutdownGrace == b.ShutdownGrace &&
		slices.Equal(a.Labels, b.Labels) &&
		a.Default == b.Default &&
		a.Network == b.Network &&
		a.EndWithLateTask == b.EndWithLateTask &&
		a.Hostname == b.Hostname &&
		a.IdleTimeout == b.IdleTimeout
}
