package queue

import (
	"slices"

	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/offer/resource"
)

// A singleton of sbatch waits for the earlier jobs of its user and name. Sbatch lists those in
// AfterAny, but cannot see the ones that arrive between its list and its submission.

const (
	// These are labels of package slurm.
	userLabel      = "slurm.user"
	singletonLabel = "slurm.singleton"
	// recentPredecessors is how many of the newest jobs a singleton's list is compared with.
	recentPredecessors = 100
)

// isSingleton is false for a function, which could read the results of its dependencies.
func (j *record) isSingleton() bool {
	marks := func(l resource.Label) bool { return l.Key == singletonLabel }
	return j.options != nil && !j.template.function && slices.ContainsFunc(j.options.labels, marks)
}

// addMissedPredecessors completes the dependencies of a new singleton. Share is the submitter's, or nil.
func (q *Queue) addMissedPredecessors(j *record, share *Share) {
	if !j.isSingleton() {
		return
	}
	o := j.options
	user := resource.Label{Key: userLabel, Value: labelMap(o.labels)[userLabel]}
	open := &selector{states: openStates, topLevel: true, names: []string{j.name()}, labels: []resource.Label{user}}
	if share != nil { // tenants may share a name
		open.roles = share.Roles
	}
	recent, _ := q.index.find(open, &job.Query{Limit: recentPredecessors})
	for _, earlier := range recent {
		missed := !earlier.refused && !slices.Contains(o.after, earlier.id)
		if missed && len(o.after) < MaxDependencies {
			j.appendAfterAny(earlier.id)
		}
	}
}

// copyMissedPredecessors gives the options of a repeated submission what addMissedPredecessors gave the job.
func (j *record) copyMissedPredecessors(o *options) {
	if o == nil || !j.isSingleton() {
		return
	}
	repeat := &record{options: o}
	_, afterAny, _ := j.dependenciesByNeed()
	if listed := repeat.extras().AfterAny; listed < len(afterAny) {
		repeat.appendAfterAny(afterAny[listed:]...)
	}
}

func (j *record) appendAfterAny(ids ...string) {
	o, x := j.options, j.editExtra()
	o.after = slices.Insert(slices.Clip(o.after), len(o.after)-x.AfterFailure, ids...)
	x.AfterAny += len(ids)
}
