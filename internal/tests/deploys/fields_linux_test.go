//go:build integration

package deploys

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/offer"
)

// An outcome is what becomes of a value that one build has written once only the other build runs.
type outcome int

const (
	passes  outcome = iota // it is read, and a field that the writer lacks is zero
	waits                  // the call is parked for the field, until a build has it or it is skipped
	refused                // a caller gets ErrBadResult, and a workflow is parked
)

// A crossing is a change of a type in one direction; see service/fields.go.
type crossing struct {
	change        string
	written, read string // the value as JSON, for the writer and the reader
	field         string // that the reader lacks
	// The outcomes for inputs, step results and checkpoints; for a caller; for signals and inputs from HTTP.
	stored, caller, raw outcome
}

const (
	onlyID    = `{"ID":1}`
	withCents = `{"ID":1,"Cents":5}`
	noCents   = `{"ID":1,"Cents":0}`
	withLang  = `{"ID":1,"Lang":"de"}`
	noLang    = `{"ID":1,"Lang":""}`
)

var forwards = []crossing{
	{"add", onlyID, noLang, "", passes, passes, passes},
	{"add-zero", onlyID, noLang, "", passes, passes, passes},
	{"remove", withCents, onlyID, "Cents", waits, passes, passes},
	{"rename", withCents, `{"ID":1,"Total":0}`, "Cents", waits, refused, passes},
	{"respell", withCents, `{"ID":1,"Cent":0}`, "Cents", waits, refused, refused},
	{"replace", withCents, noLang, "Cents", waits, refused, passes},
	{"retype", withCents, "", "", refused, refused, refused},
}

var backwards = []crossing{
	{"add", withLang, onlyID, "Lang", waits, passes, passes},
	{"add-zero", noLang, onlyID, "", passes, passes, passes},
	{"remove", onlyID, noCents, "", passes, passes, passes},
	{"rename", `{"ID":1,"Total":5}`, noCents, "Total", waits, refused, passes},
	{"respell", `{"ID":1,"Cent":5}`, noCents, "Cent", waits, refused, refused},
	{"replace", withLang, noCents, "Lang", waits, refused, passes},
	{"retype", `{"ID":1,"Cents":"5"}`, "", "", refused, refused, refused},
}

// A cell is a call whose value crosses to the other build at one place.
type cell struct {
	crossing
	place, id string
	outcome   outcome
}

// isHeld reports whether the value is the call's input. Other calls wait for a signal.
func (c *cell) isHeld() bool { return c.place == "call" || c.place == "input" || c.place == "http" }

func cellsOf(batch string, crossings []crossing) (cells []cell) {
	for _, x := range crossings {
		for place, o := range map[string]outcome{"call": x.stored, "input": x.stored, "step": x.stored, "checkpoint": x.stored,
			"signal": x.raw, "http": x.raw} {
			if place != "call" || o != refused { // that fails only after minutes, when it has given up on the deploy
				cells = append(cells, cell{crossing: x, place: place, id: batch + "-" + x.change + "-" + place, outcome: o})
			}
		}
	}
	return cells
}

// Each change of a type meets each place of a value, in a deploy and in its rollback.
func TestDeploys_Fields(t *testing.T) {
	s := newSite(t)
	before := s.build("before", moduleRoot, order(""))
	after := s.build("after", moduleRoot, order(""), "-X main.edited=yes")
	s.deploy(before, 0, 1, 2)
	s.cross("deploy", before, after, forwards)
	s.cross("rollback", after, before, backwards)
}

// cross takes the site from one build to the other.
func (s *site) cross(name, from, to string, crossings []crossing) {
	mixed := s.write(name+"-mixed", crossings, "")
	skipped := s.write(name+"-skipped", crossings, "")
	kept := s.write(name+"-kept", crossings, "")
	s.writeResults(name, crossings)

	s.deploy(to, 0)
	s.deploy(to, 1)
	s.release(mixed)
	for _, c := range mixed {
		if c.outcome == passes {
			require.Contains(s.t, []string{c.written, c.read}, s.resultOf(c.id), c.id)
		} else {
			require.Equal(s.t, c.written, s.resultOf(c.id), "%s must run on the build that has written it", c.id)
		}
	}

	s.deploy(to, 2)
	s.checkCallers(name, crossings)
	s.release(slices.Concat(skipped, kept))
	for _, c := range slices.Concat(skipped, kept) {
		s.checkOutcome(c)
	}
	testenv.Eventually(s.t, "a problem has the function, the field and the count", func() bool { return s.reportsField("rename.call", crossings) })
	s.skipFields(name+"-skipped", skipped)

	s.deploy(from, 2)
	for _, c := range slices.Concat(skipped, kept) {
		wasSkipped := c.outcome == waits && slices.Contains(skipped, c)
		if c.outcome != passes && !wasSkipped {
			require.Equal(s.t, c.written, s.resultOf(c.id), "%s goes on by itself", c.id)
		}
	}
	s.deploy(to, 2)
}

// write begins the calls of a batch, which stop before they read their values for the last time.
func (s *site) write(batch string, crossings []crossing, parameters string) []cell {
	cells := cellsOf(batch, crossings)
	for _, c := range cells {
		path := fmt.Sprintf("/fields/%s/%s/%s?batch=%s%s", c.change, c.place, c.id, batch, parameters)
		if c.isHeld() {
			path += "&held"
		}
		if c.place != "http" {
			require.NoError(s.t, s.replicas[0].request(s.t.Context(), http.MethodPost, path, nil, nil))
			continue
		}
		spec := job.Spec{ID: c.id, Function: c.change + ".input", Input: job.Data(c.written), Warm: true, Held: true}
		_, err := s.jobs.Submit(s.t.Context(), job.Submission{Jobs: []job.Spec{spec}})
		require.NoError(s.t, err)
	}
	for _, c := range cells {
		s.await(c.id, "waits for its release", func(j job.Job) bool { return j.Held || j.Reason == job.ReasonWait })
	}
	return cells
}

func (s *site) release(cells []cell) {
	for _, c := range cells {
		if c.isHeld() {
			require.NoError(s.t, s.jobs.Release(s.t.Context(), c.id))
		} else {
			require.NoError(s.t, s.jobs.SendSignal(s.t.Context(), c.id, job.Signal{Name: "release", Payload: []byte(c.written)}))
		}
	}
}

func (s *site) resultOf(call string) string {
	return string(s.await(call, "succeeds", func(j job.Job) bool { return j.State == job.Succeeded }).Result)
}

func (s *site) checkOutcome(c cell) {
	if c.outcome == passes {
		require.Equal(s.t, c.read, s.resultOf(c.id), c.id)
		return
	}
	j := s.await(c.id, "is parked", func(j job.Job) bool { return j.Reason == job.ReasonParked || j.State.Ended() })
	require.Equal(s.t, job.ReasonParked, j.Reason, "%s has returned %s", c.id, j.Result)
	namesField := strings.Contains(j.Why, fmt.Sprintf("has the field %q, which this build lacks", c.field))
	require.Equal(s.t, c.outcome == waits, namesField, "%s %s", c.id, j.Why)
}

func (s *site) reportsField(function string, crossings []crossing) bool {
	var problems []offer.Problem
	require.NoError(s.t, s.replicas[0].request(s.t.Context(), http.MethodGet, "/problems", nil, &problems))
	field := crossings[slices.IndexFunc(crossings, func(x crossing) bool { return strings.HasPrefix(function, x.change+".") })].field
	return slices.ContainsFunc(problems, func(p offer.Problem) bool {
		namesAll := p.Subject == function && strings.Contains(p.Message, field) && strings.HasSuffix(p.Message, "parked: 2")
		return namesAll && strings.Contains(p.Advice, "meros batch skip --field="+field+" --name "+function)
	})
}

func (s *site) skipFields(batch string, cells []cell) {
	waiting := slices.DeleteFunc(slices.Clone(cells), func(c cell) bool { return c.outcome != waits })
	for _, c := range waiting {
		filter := job.Filter{Names: []string{c.change + "." + c.place}, Labels: map[string]string{"batch": batch}}
		n, err := s.jobs.SkipField(s.t.Context(), filter, c.field)
		require.NoError(s.t, err)
		require.Equal(s.t, 1, n, c.id)
	}
	for _, c := range waiting {
		require.Equal(s.t, c.read, s.resultOf(c.id), "%s after the skip", c.id)
	}
}

func (s *site) writeResults(name string, crossings []crossing) {
	for _, x := range crossings {
		id := name + "-" + x.change
		require.NoError(s.t, s.replicas[0].request(s.t.Context(), http.MethodPost, "/fields/"+x.change+"/result/"+id+"?batch="+name, nil, nil))
		require.Equal(s.t, x.written, s.resultOf(id))
	}
}

func (s *site) checkCallers(name string, crossings []crossing) {
	for _, x := range crossings {
		var got json.RawMessage
		require.NoError(s.t, s.replicas[0].request(s.t.Context(), http.MethodGet, "/fields/"+x.change+"/result/"+name+"-"+x.change, nil, &got))
		want := x.read
		if x.caller == refused {
			want = `"bad result"`
		}
		require.Equal(s.t, want, string(got), "%s: the caller of %s", name, x.change)
	}
}

// Calls of the last release lose a removed field as they did there, whichever release leads.
func TestDeploys_FieldsOfTheLastRelease(t *testing.T) {
	testenv.Programs(t, "git", "tar")
	s := newSite(t)
	released := s.build("released", s.checkOut(), order(""))
	after := s.build("after", moduleRoot, order(""), "-X main.edited=yes")
	removal := slices.DeleteFunc(slices.Clone(forwards), func(x crossing) bool { return x.change != "remove" })
	onLastReplica := "&on=" + s.replicas[2].address
	checkAllPass := func(cells []cell) {
		s.release(cells)
		for _, c := range cells {
			got := s.resultOf(c.id)
			if c.place != "http" { // which may have run anywhere
				require.Equal(t, c.read, got, c.id)
			}
		}
	}

	s.deploy(released, 0, 1, 2)
	oldLeader, newLeader := s.write("old", removal, onLastReplica), s.write("new", removal, onLastReplica)
	s.deploy(after, 2)
	require.ErrorContains(t, s.replicas[2].request(t.Context(), http.MethodPost, "/v1/skip?name=f&field=F", nil, nil),
		"not known to this release", "the last release leads")
	checkAllPass(oldLeader)

	s.deploy(after, 0)
	s.deploy(after, 1)
	checkAllPass(newLeader)
}
