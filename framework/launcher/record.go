package launcher

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/meros-project/meros/offer"
)

// The keys in the store. The fixtures in testdata hold the format: fields may be
// added, but not renamed or removed.
const (
	keyPrefix     = "launcher/"
	jobPrefix     = keyPrefix + "task/"      // + ID: a record
	expiredKey    = keyPrefix + "expired"    // the latest end time of a record that has expired
	leadershipKey = keyPrefix + "leadership" // to recognize a restore
)

// maxGroupResults bounds Data and Message of all members of a group together, so that the group's
// record fits a commit.
const maxGroupResults = 512 << 10

// A spec is what was submitted: a task or a group.
type spec struct {
	Task  *Task
	Group *Group
}

func (s spec) id() string {
	if s.Task != nil {
		return string(s.Task.Task.ID)
	}
	return s.Group.ID
}

func (s spec) after() []string {
	if s.Task != nil {
		return s.Task.After
	}
	return s.Group.After
}

func (s spec) size() int {
	if s.Task != nil {
		return 1
	}
	return len(s.Group.Tasks)
}

func (s spec) member(i int) *Task {
	if s.Task != nil {
		return s.Task
	}
	return &s.Group.Tasks[i]
}

// A record is all that is stored of a task or a group. Times are Unix nanoseconds.
type record struct {
	Hash      []byte // of Spec; it outlives Spec, to recognize a repeated submission
	Seq       uint64 // submission order; higher than that of each dependency
	Submitted int64
	Spec      json.RawMessage // dropped at the end

	Attempts, Failures, Losses int
	NotBefore                  int64
	Cancelled                  bool
	Policy                     *offer.KillPolicy
	At                         []Placed // by member, while an attempt may be running

	Group bool
	Ends  []end // by member; State is empty for one that has not ended
	Ended int64 // non-zero once the result is final
}

// An end is how one attempt has ended. State and Reason are names, so that a release that does not
// know one can still open the store.
type end struct {
	Member   offer.TaskID // in a group
	State    string
	Reason   string
	Message  string
	Data     []byte
	Exit     *offer.Exit
	Slave    offer.SlaveID
	Hostname string
}

func endOf(o *Outcome) end {
	st := &o.Status
	e := end{State: st.State.String(), Message: validText(st.Message), Data: st.Data, Exit: st.Exit, Slave: o.Placed.Slave,
		Hostname: validText(o.Placed.Hostname)}
	if st.Reason != offer.ReasonNone {
		e.Reason = st.Reason.String()
	}
	if e.Message == "" && st.State != offer.Finished {
		e.Message = o.Why
	}
	return e
}

func validText(s string) string { return strings.ToValidUTF8(s, "\uFFFD") }

func (e *end) status() offer.Status {
	st := offer.Status{SlaveID: e.Slave, Message: e.Message, Data: e.Data, Exit: e.Exit}
	if st.State.UnmarshalText([]byte(e.State)) != nil || !st.State.Terminal() {
		st.State = offer.Lost
	}
	if e.Reason != "" && st.Reason.UnmarshalText([]byte(e.Reason)) != nil {
		st.Reason = offer.ReasonNone
	}
	return st
}

// result is the Result of a record that has ended.
func (r *record) result(id string) Result {
	one := func(id string, e *end) Result {
		st := e.status()
		return Result{ID: id, Done: true, State: st.State, Reason: st.Reason, Message: st.Message, Data: st.Data, Exit: st.Exit,
			Attempts: r.Attempts, Slave: e.Slave, Hostname: e.Hostname, Submitted: time.Unix(0, r.Submitted), Ended: time.Unix(0, r.Ended)}
	}
	if !r.Group {
		return one(id, &r.Ends[0])
	}
	all := one(id, &end{State: offer.Finished.String()})
	for i := range r.Ends {
		m := one(string(r.Ends[i].Member), &r.Ends[i])
		all.Members = append(all.Members, m)
		// The others are killed when a member fails, so the cause is one that was not killed.
		if m.State != offer.Finished && (all.State == offer.Finished || all.State == offer.Killed && m.State != offer.Killed) {
			all.State, all.Reason, all.Exit, all.Message = m.State, m.Reason, m.Exit, m.ID+": "+m.Message
		}
	}
	return all
}

// decodeRecord reads a stored record, and the spec of one that has not ended.
func decodeRecord(id string, value []byte) (r record, s spec, err error) {
	if err := json.Unmarshal(value, &r); err != nil {
		return r, s, err
	}
	if r.Ended != 0 {
		if len(r.Ends) == 0 {
			return r, s, errors.New("an ended task has no result")
		}
		return r, s, nil
	}
	if s, err = decodeSpec(r.Spec); err != nil {
		return r, s, err
	}
	switch n := s.size(); {
	case s.id() != id:
		return r, s, fmt.Errorf("it describes the task %.60q", s.id())
	case len(r.At) != 0 && len(r.At) != n, len(r.Ends) != 0 && len(r.Ends) != n, r.Group != (s.Group != nil):
		return r, s, fmt.Errorf("it does not fit its %d tasks", n)
	}
	return r, s, nil
}

func decodeSpec(raw []byte) (s spec, err error) {
	if err := json.Unmarshal(raw, &s); err != nil {
		return s, err
	}
	if (s.Task == nil) == (s.Group == nil) || s.size() == 0 {
		return s, errors.New("it must have either a task or a group")
	}
	return s, nil
}
