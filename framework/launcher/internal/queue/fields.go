package queue

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/internal/base/envelope"
)

// A build never drops a field that another build has set. It declines the call instead, which moves on
// to another slave, and is parked if that does not help. An operator may skip the field.

// SkipField lets the open calls that Admin.Query selects drop Admin.Field. It works in batches.
const SkipField Op = "skip_field"

const (
	// maxMoves is how many declines a call answers by trying another slave. After that, the probes of its
	// stall search for all calls together.
	maxMoves = 2
	// maxSkippedFields bounds the fields that SkipField adds to one call.
	maxSkippedFields = 64
)

// An Origin says how a job's values are to be read. The instance that takes a submission sets it, so it
// is zero for all that an earlier release has taken or stored.
type Origin struct {
	// These are as in envelope.Attempt.
	ChecksFields bool
	RawInput     bool
	CarriedOver  bool
}

// The origins of new jobs.
var (
	FromProgram = Origin{ChecksFields: true}
	FromHTTP    = Origin{ChecksFields: true, RawInput: true}
)

// ofSteps returns the Origin of a call's steps and clean-ups, whose inputs the program has encoded.
func (o Origin) ofSteps() Origin {
	return Origin{ChecksFields: o.ChecksFields, CarriedOver: o.CarriedOver}
}

// skippedFields returns the fields that a job may drop: its own, and those of its ancestors.
func (t jobTable) skippedFields(j *record) []string {
	var all envelope.Waiver
	for ; j != nil; j = t.parentOf(j) {
		all.Merge(&envelope.Waiver{Fields: j.waiver().Fields})
	}
	return all.Fields
}

// field returns the one for which a call is parked, or "". It accepts nil.
func (p *parking) field() string {
	if p == nil {
		return ""
	}
	return p.lastFault().DeclinedField()
}

// parksAfterDecline reports whether another slave is not worth a try for a call that was just declined.
func (q *Queue) parksAfterDecline(j *record, o *core.Outcome, field string) bool {
	r := j.run
	coreGivesUp := o.Kind == core.Ended || o.Failures > r.failures
	cameBack := r.declines > 0 && len(r.past) > 0 && r.past[len(r.past)-1].slave == o.Placed.Slave
	wasParked := j.extras().Parked != nil
	hasTriedEnough := coreGivesUp || cameBack || r.declines >= maxMoves
	return hasTriedEnough || wasParked || q.stalls.parkedByField(j.name())[field] > 0
}

// isOvertaken reports whether a skip has removed the cause of a fault while the attempt ran.
func (q *Queue) isOvertaken(j *record, report *envelope.Report) bool {
	if field := report.DeclinedField(); field != "" {
		return slices.Contains(q.jobs.skippedFields(j), field)
	}
	return report != nil && report.Fault == envelope.FaultKnown && j.extras().Parked == nil
}

// parkedByField counts the calls of a function that are parked for each field.
func (ss *stalls) parkedByField(name string) map[string]int {
	calls := map[string]int{}
	ss.parked.Ascend(name, func(_ string, s *stall) bool {
		if s.name == name && s.field != "" {
			calls[s.field] += s.parked
		}
		return s.name == name
	})
	return calls
}

// hasField reports whether a call of any function is parked for a field.
func (ss *stalls) hasField(field string) bool {
	return slices.ContainsFunc(ss.parked.Values(), func(s *stall) bool { return s.field == field })
}

// A StalledField describes the calls of a function that are parked for one field.
type StalledField struct {
	Name  string
	Calls int
	// Owner is the function for which to skip the field. For steps it is their workflow, whose stored
	// clean-ups would otherwise be parked one by one.
	Owner string
	// Schedule is a periodic that has made such a call, or "".
	Schedule string
}

func (ss *stalls) describeField(s *stall, schedules *schedules) StalledField {
	if s.field == "" {
		return StalledField{}
	}
	owner := s.example().workflow()
	field := StalledField{Name: s.field, Calls: ss.parkedByField(s.name)[s.field], Owner: cmp.Or(owner.name(), s.name)}
	if p := schedules.periodicOf(owner); p != nil {
		field.Schedule = p.Name
	}
	return field
}

func (a *Admin) validateSkipField() error {
	switch names := a.Query.Names; {
	case len(names) != 1 || names[0] == "" || a.Query.NamePrefix != "":
		return invalid("skip a field: the functions are %.80q (allowed: the name of one function)", names)
	case a.Field != envelope.FieldName(a.Field):
		return invalid("skip a field: its name is %.80q (allowed: 1 to %d bytes of printable UTF-8)", a.Field, envelope.MaxFieldName)
	}
	return validateQuery(&a.Query)
}

// checkSkippedField refuses what is probably a slip, since the parked calls would stay parked. The
// stalls do not tell roles apart, so a request that is confined to some learns nothing from them.
func (q *Queue) checkSkippedField(r *Request) error {
	a := r.Admin
	mayHaveBegun := r.Age > 0 || a.Query.Cursor != ""
	parked := q.stalls.parkedByField(a.Query.Names[0])
	if mayHaveBegun || len(a.Query.Roles) > 0 || len(parked) == 0 || q.stalls.hasField(a.Field) {
		return nil
	}
	return invalid("skip the field %q of %s: its calls are parked for another (allowed: %.500s)",
		a.Field, a.Query.Names[0], strings.Join(slices.Sorted(maps.Keys(parked)), ", "))
}

// skipField serves the next batch of a SkipField. The newest calls go first, so that later submissions
// do not prolong it.
func (q *Queue) skipField(r *Request) (*Details, error) {
	if q.journal.full {
		return nil, q.cfg.ErrFull
	}
	if err := q.checkSkippedField(r); err != nil {
		return nil, err
	}

	field, query := r.Admin.Field, r.Admin.Query
	query.Limit, query.OldestFirst = maxWork, false
	s := newSelector(&query.Filter)
	s.states &= openStates
	s.omits = func(j *record) bool { return j.refused || !j.template.function }
	jobs, next := q.index.find(s, &query)

	d := &Details{Next: next}
	written := q.journal.appended
	for _, j := range jobs {
		switch skipped := j.waiver().Fields; {
		case slices.Contains(skipped, field):
		case len(skipped) >= maxSkippedFields:
			return nil, invalid("skip the field %q: job %q has %d skipped fields (allowed: at most %d)", field, j.id, len(skipped), maxSkippedFields)
		default:
			q.change([]*record{j}, func(j *record) { j.editWaiver().Merge(&envelope.Waiver{Fields: []string{field}}) })
			if !j.isArray() { // its members count
				d.Changed++
			}
		}
		q.unparkBelow(j, field)
		if q.journal.appended-written > maxWork {
			d.Next = cursorOf(j)
			break
		}
	}
	return d, nil
}

// unparkBelow lets a call and its steps and clean-ups go on if they are parked for a field.
func (q *Queue) unparkBelow(j *record, field string) {
	if j.extras().Parked.field() == field && !j.ending() {
		_ = q.skip(j, 0) // it has a Difference
	}
	if !j.isArray() {
		for _, step := range q.index.childrenIn(j, openStates) {
			q.unparkBelow(step, field)
		}
	}
}
