package owed

import "slices"

// checkIdleLimit plays a world again with a limit on one role that the cluster cannot reach. The same
// tasks must start, end and be killed.
func checkIdleLimit(first *run) *failure {
	w := first.w.clone()
	if len(w.roles) == 0 || len(w.failovers) > 0 { // under a new leader, any quota makes its role wait for the slaves
		return nil
	}
	q := &w.roles[w.seed%uint64(len(w.roles))]
	for k, total := range w.total() {
		if q.limit[k] == 0 {
			q.limit[k] = 1000 * (total + 1)
		}
	}

	second := play(w, nil)
	if slices.EqualFunc(first.log, second.log, func(a, b event) bool { return a.text == b.text }) {
		return nil
	}
	i := 0
	for i < len(first.log) && i < len(second.log) && first.log[i].text == second.log[i].text {
		i++
	}
	end := event{first.now, "nothing more happens"}
	without, with := append(first.log, end)[i], append(second.log, end)[i]
	return &failure{"idle-limit", without.at, "with a limit of " + q.limit.String() + " on role " + q.name + ", " + with.text + " instead of: " + without.text}
}
