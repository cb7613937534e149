package masterhttp

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// operateVerbs are the verbs of POST /operate.
var operateVerbs = map[string]message.Verb{
	"drain": message.VerbDrain, "deactivate": message.VerbDeactivate, "reactivate": message.VerbReactivate, "gone": message.VerbMarkGone,
	"teardown": message.VerbTeardown, "kill": message.VerbKill, "destroy-volumes": message.VerbDestroy, "unreserve": message.VerbUnreserve,
	"weight": message.VerbSetWeight, "quota": message.VerbSetQuota, "preempt": message.VerbSetPreempt, "time-limits": message.VerbSetTimeLimits,
	"resume": message.VerbResume, "gone-if-lost": message.VerbMarkGoneIfLost,
}

// An operateRequest is the body of POST /operate. Only the fields of its verb are read.
type operateRequest struct {
	Verb      string            `json:"verb"`
	Slave     offer.SlaveID     `json:"slave_id"`
	Framework offer.FrameworkID `json:"framework_id"`
	Task      offer.TaskID      `json:"task_id"`

	Resources resource.Resources `json:"resources"`

	MaxGrace string `json:"max_grace"` // empty: each task's own
	Deadline string `json:"deadline"`  // empty: the default; negative: budgets are ignored
	MarkGone bool   `json:"mark_gone"`
	Finish   bool   `json:"finish"`

	Role      string                     `json:"role"`
	Weight    resource.Scalar            `json:"weight"`
	Guarantee map[string]resource.Scalar `json:"guarantee"`
	Limit     map[string]resource.Scalar `json:"limit"`
	Force     bool                       `json:"force"`
	Preempt   offer.PreemptMode          `json:"preempt"`

	DefaultTime string `json:"default_time"` // empty: none
	MaxTime     string `json:"max_time"`
}

func (in *operateRequest) call() (message.Operate, error) {
	call := message.Operate{Verb: operateVerbs[strings.ToLower(in.Verb)], Slave: in.Slave, Framework: in.Framework, Task: in.Task, Resources: in.Resources,
		Role: in.Role, Weight: in.Weight, Guarantee: sortedQuantities(in.Guarantee), Limit: sortedQuantities(in.Limit), Force: in.Force, Preempt: in.Preempt}
	if call.Verb == 0 {
		return call, fmt.Errorf("verb %.40q (allowed: %s)", in.Verb, strings.Join(slices.Sorted(maps.Keys(operateVerbs)), ", "))
	}
	if call.Verb == message.VerbSetTimeLimits {
		first, errDefault := durationOf("default_time", in.DefaultTime, 0)
		most, errMax := durationOf("max_time", in.MaxTime, 0)
		call.Times = offer.TimeLimits{Default: first, Max: most}
		return call, errors.Join(errDefault, errMax)
	}
	if call.Verb != message.VerbDrain {
		return call, nil
	}
	grace, errGrace := durationOf("max_grace", in.MaxGrace, -1)
	deadline, errDeadline := durationOf("deadline", in.Deadline, 0)
	call.Drain = offer.Drain{MaxGrace: grace, Deadline: deadline, MarkGone: in.MarkGone, Finish: in.Finish}
	return call, errors.Join(errGrace, errDeadline)
}

func durationOf(field, text string, otherwise time.Duration) (time.Duration, error) {
	if text == "" {
		return otherwise, nil
	}
	d, err := time.ParseDuration(text)
	if err != nil {
		return 0, fmt.Errorf("%s %.40q (allowed: a duration such as 90s)", field, text)
	}
	return d, nil
}

func sortedQuantities(amounts map[string]resource.Scalar) (q resource.Quantities) {
	for _, name := range slices.Sorted(maps.Keys(amounts)) {
		q = append(q, resource.Quantity{Name: name, Amount: amounts[name]})
	}
	return q
}

// operate serves the operator calls of package client. Unlike Mesos' operator API it has kills,
// preemption modes and drain deadlines, and its errors carry a Reason.
func (h *handler) operate(w http.ResponseWriter, r *http.Request) {
	var in operateRequest
	if !decode(w, r, &in, `{"verb": "drain", "slave_id": ...} or the like`) {
		return
	}
	call, err := in.call()
	if err != nil {
		fail(w, http.StatusBadRequest, offer.Refuse(offer.ReasonInvalidField, err.Error()))
		return
	}
	ctx, cancel := context.WithTimeout(r.Context(), changeTimeout)
	defer cancel()
	switch err := h.s.Operate(ctx, call); {
	case err == nil:
		reply(w, struct{}{})
	case errors.Is(err, context.DeadlineExceeded):
		fail(w, http.StatusGatewayTimeout, err)
	default:
		fail(w, statusOf(err), err)
	}
}
