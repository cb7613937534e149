package queue

import (
	"slices"
	"strconv"
)

// Members, children and the runs of schedules have the role of what made them, so the queue knows a
// tenant's work by its role. It learns of the share from the tenant's submissions.

// sharePrefix is followed by a role. The value is its Share.MiB in decimal.
const sharePrefix = Prefix + "share/"

// tenant returns the budget of the job's role, or nil.
func (j *record) tenant() *budget {
	if j.template == nil {
		return nil
	}
	return j.template.tenant
}

// noteShare follows work that was admitted in a role. The share is nil unless it is a tenant's.
func (q *Queue) noteShare(role string, s *Share) {
	// A tenant that may use the default role shares that with the program.
	if s == nil || len(s.Roles) == 0 || slices.Contains(s.Roles, "") || role == "" {
		return
	}
	b := q.memory.byRole[role]
	if b == nil {
		b = q.addTenant(role)
		q.adoptRole(b)
	}
	if b.mib != s.MiB {
		b.mib = s.MiB
		q.writeSetting(sharePrefix+role, strconv.AppendInt(nil, int64(s.MiB), 10))
	}
}

func (q *Queue) addTenant(role string) *budget {
	b := &budget{role: role}
	q.memory.byRole[role] = b
	q.memory.all = slices.Insert(q.memory.all, len(q.memory.byRole), b)
	return b
}

// adoptRole moves the jobs that a role has already into its new budget.
func (q *Queue) adoptRole(b *budget) {
	var jobs []*record
	q.index.all.scan(&selector{states: allStates}, 0, true, func(j *record) bool {
		if j.role() == b.role {
			jobs = append(jobs, j)
			q.setFootprint(j, uncounted, 0)
		}
		return true
	})
	for _, j := range jobs {
		if j.settled() {
			j.leaveHeap()
		}
		q.recount(j)
	}
}

// tenantOf decodes a stored template only if there are tenants.
func (q *Queue) tenantOf(t *template) *budget {
	if len(q.memory.byRole) == 0 {
		return nil
	}
	t.loadSummary()
	return q.memory.byRole[t.role]
}

// forgetIdleBudgets runs with each sweep.
func (q *Queue) forgetIdleBudgets() {
	q.memory.all = slices.DeleteFunc(q.memory.all, func(b *budget) bool {
		switch {
		case b.top != nil && b.waiting() == 0 && q.roomInTree(b, submitMark) >= 0:
			delete(q.memory.byTop, b.top)
		case b.role != "" && b.account.total() == 0:
			delete(q.memory.byRole, b.role)
			q.writeSetting(sharePrefix+b.role, nil)
		default:
			return false
		}
		return true
	})
}

// shareOf returns the memory that submissions may fill in a tenant's budget.
func (q *Queue) shareOf(b *budget) int64 {
	return Share{MiB: b.mib}.ofMemory(q.bytesAt(submitMark)).own
}

// isOverShare accepts nil.
func (q *Queue) isOverShare(tenant *budget) bool {
	return tenant != nil && tenant.account.owed() > q.shareOf(tenant)
}

// roomIn is roomBelow for any budget. A tenant's marks lie above its share, half as far as the
// launcher's lie above submitMark. Its reserve reaches half of all memory.
func (q *Queue) roomIn(b *budget, m mark) int64 {
	if b.top != nil {
		return q.roomInTree(b, m)
	}
	if b.role == "" {
		return q.roomBelow(m)
	}
	limit := max(q.shareOf(b), b.account[forBacklog]) + q.bytesAt(m-submitMark)/2
	if m == reserveMark {
		limit = max(limit, q.cfg.Memory/2)
	}
	youngFailures := max(b.account[forFailures]-q.shareOf(b)/2, 0) // or they would have expired
	return limit - b.account.open() - youngFailures
}

// tenantsExcess returns what the open jobs of tenants take beyond their shares.
func (q *Queue) tenantsExcess() (bytes int64) {
	for _, b := range q.memory.tenants() {
		bytes += max(b.account.open()-q.shareOf(b), 0)
	}
	return bytes
}

// failuresIn returns the memory of the failed jobs in a tenant's roles.
func (q *Queue) failuresIn(roles []string) (bytes int64) {
	for _, b := range q.memory.tenants() {
		if slices.Contains(roles, b.role) {
			bytes += b.account[forFailures]
		}
	}
	return bytes
}
