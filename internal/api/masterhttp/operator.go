package masterhttp

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"net/http"
	"slices"
	"time"

	"github.com/meros-project/meros/internal/api/metrics"
	"github.com/meros-project/meros/internal/base/doubt"
	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/internal/proto/mesosjson"
	"github.com/meros-project/meros/internal/proto/mesosv1"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
)

// OperatorPath is where operators and dashboards speak to the master as to one of Mesos.
const OperatorPath = "/api/v1"

// changeTimeout is for a change to be committed; less than clients wait.
const changeTimeout = 20 * time.Second

// operator serves the operator API of Mesos 1.x.
func (h *handler) operator(w http.ResponseWriter, r *http.Request) {
	media, ok := contentOf(w, r)
	if !ok {
		return
	}
	body, ok := readBody(w, r)
	if !ok {
		return
	}
	call, err := mesosv1.ReadOperatorCall(media, body)
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	if media, ok = acceptedBy(w, r); !ok {
		return
	}
	kind := call.GetType()
	changes, err := call.Changes()
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	if len(changes) > 0 {
		h.change(w, r, kind, changes)
		return
	}
	switch kind {
	case mesosv1.OperatorCall_SUBSCRIBE:
		h.watch(w, r, media)
		return
	case mesosv1.OperatorCall_SET_LOGGING_LEVEL, mesosv1.OperatorCall_LIST_FILES, mesosv1.OperatorCall_READ_FILE:
		h.logCall(w, r, media, call)
		return
	case mesosv1.OperatorCall_GET_METRICS:
		if !access.Allow(w, r, access.ViewMetrics, access.Object{}) {
			return
		}
	}
	if own := h.own(kind, r); own != nil {
		answer(w, media, kind, one(own))
		return
	}
	read := reads[kind]
	if read == nil {
		http.Error(w, fmt.Sprintf("type %s: is missing or not supported (allowed: every call of Mesos 1.11 but GROW_VOLUME and SHRINK_VOLUME)", kind), http.StatusNotImplemented)
		return
	}
	h.view(func(w http.ResponseWriter, _ *http.Request, v *mastercore.View) { answer(w, media, kind, read(v)) })(w, r)
}

// change carries out what a call asks for, with the status codes of Mesos.
func (h *handler) change(w http.ResponseWriter, r *http.Request, kind mesosv1.OperatorCall_Type, changes []message.Operate) {
	ctx, cancel := context.WithTimeout(r.Context(), changeTimeout)
	defer cancel()
	for i := range changes {
		err := h.s.Operate(ctx, changes[i])
		if err == nil {
			continue
		}
		if _, denied := errors.AsType[*access.Denial](err); denied {
			access.WriteError(w, err)
			return
		}
		code, text := http.StatusServiceUnavailable, err.Error()
		if refused, ok := errors.AsType[*offer.Refusal](err); ok {
			inDoubt := errors.Is(err, doubt.Err) // a redirect would repeat the change
			if refused.Reason == offer.ReasonNotLeader && !inDoubt {
				h.redirect(w, r)
				return
			}
			code, text = statusOf(err), refused.Message
		}
		if i > 0 {
			text = fmt.Sprintf("%s; the first %d of %d changes were made", text, i, len(changes))
		}
		switch {
		case code == http.StatusNotFound && kind != mesosv1.OperatorCall_MARK_AGENT_GONE:
			code = http.StatusBadRequest
		case code == http.StatusTooManyRequests || code == http.StatusServiceUnavailable:
			w.Header().Set("Retry-After", "1")
			code = http.StatusServiceUnavailable
		}
		doubt.Announce(w.Header(), code, err)
		http.Error(w, text, code)
		return
	}
	switch kind {
	case mesosv1.OperatorCall_RESERVE_RESOURCES, mesosv1.OperatorCall_UNRESERVE_RESOURCES, mesosv1.OperatorCall_CREATE_VOLUMES, mesosv1.OperatorCall_DESTROY_VOLUMES:
		w.WriteHeader(http.StatusAccepted) // the slave follows
	}
}

// answer writes the parts of an answer while they are made, so that a large cluster's is never in memory as a whole.
func answer(w http.ResponseWriter, media mesosv1.Media, kind mesosv1.OperatorCall_Type, parts iter.Seq[*mesosv1.OperatorResponse]) {
	w.Header().Set("Content-Type", string(media))
	joiner := mesosv1.Joiner{Media: media}
	b := joiner.Append(nil, &mesosv1.OperatorResponse{Type: kind.Answers()})
	for part := range parts {
		if b = joiner.Append(b, part); len(b) >= eventPart {
			if _, err := w.Write(b); err != nil {
				return
			}
			b = b[:0]
		}
	}
	_, _ = w.Write(joiner.End(b))
}

// own answers what a master knows of itself; nil if kind asks for something else.
func (h *handler) own(kind mesosv1.OperatorCall_Type, r *http.Request) *mesosv1.OperatorResponse {
	switch kind {
	case mesosv1.OperatorCall_GET_HEALTH:
		return &mesosv1.OperatorResponse{GetHealth: &mesosv1.OperatorResponse_GetHealth{Healthy: new(true)}}
	case mesosv1.OperatorCall_GET_VERSION:
		v := h.versionInfo()
		return &mesosv1.OperatorResponse{GetVersion: &mesosv1.OperatorResponse_GetVersion{VersionInfo: &mesosv1.VersionInfo{Version: &v.Version,
			BuildDate: &v.BuildDate, BuildTime: &v.BuildTime, BuildUser: &v.BuildUser, GitSha: &v.Commit}}}
	case mesosv1.OperatorCall_GET_FLAGS:
		out, all := &mesosv1.OperatorResponse_GetFlags{}, h.s.Compat.Flags()
		for _, name := range slices.Sorted(maps.Keys(all)) {
			out.Flags = append(out.Flags, &mesosv1.Flag{Name: new(name), Value: new(all[name])})
		}
		return &mesosv1.OperatorResponse{GetFlags: out}
	case mesosv1.OperatorCall_GET_LOGGING_LEVEL:
		return &mesosv1.OperatorResponse{GetLoggingLevel: &mesosv1.OperatorResponse_GetLoggingLevel{Level: new(h.s.Compat.Log.level())}}
	case mesosv1.OperatorCall_GET_METRICS:
		out, all := &mesosv1.OperatorResponse_GetMetrics{}, metrics.OfMesos(h.mesosFigures(r))
		for _, name := range slices.Sorted(maps.Keys(all)) {
			out.Metrics = append(out.Metrics, &mesosv1.Metric{Name: new(name), Value: new(all[name])})
		}
		return &mesosv1.OperatorResponse{GetMetrics: out}
	case mesosv1.OperatorCall_GET_MASTER:
		started, elected := h.s.Since()
		return &mesosv1.OperatorResponse{GetMaster: &mesosv1.OperatorResponse_GetMaster{MasterInfo: mesosv1.Master(h.s.Address(), h.s.Address(), h.s.Version),
			StartTime: new(mesosjson.Seconds(started)), ElectedTime: new(mesosjson.Seconds(elected))}}
	}
	return nil
}

// reads are the calls that ask for the state of the cluster, with the parts of their answers.
var reads = map[mesosv1.OperatorCall_Type]func(*mastercore.View) iter.Seq[*mesosv1.OperatorResponse]{
	mesosv1.OperatorCall_GET_STATE: func(v *mastercore.View) iter.Seq[*mesosv1.OperatorResponse] {
		return each(wholeState(v), func(p *mesosv1.OperatorResponse_GetState) *mesosv1.OperatorResponse {
			return &mesosv1.OperatorResponse{GetState: p}
		})
	},
	mesosv1.OperatorCall_GET_AGENTS: func(v *mastercore.View) iter.Seq[*mesosv1.OperatorResponse] {
		return each(agents(v), func(p *mesosv1.OperatorResponse_GetAgents) *mesosv1.OperatorResponse {
			return &mesosv1.OperatorResponse{GetAgents: p}
		})
	},
	mesosv1.OperatorCall_GET_FRAMEWORKS: func(v *mastercore.View) iter.Seq[*mesosv1.OperatorResponse] {
		return each(frameworks(v), func(p *mesosv1.OperatorResponse_GetFrameworks) *mesosv1.OperatorResponse {
			return &mesosv1.OperatorResponse{GetFrameworks: p}
		})
	},
	mesosv1.OperatorCall_GET_EXECUTORS: func(v *mastercore.View) iter.Seq[*mesosv1.OperatorResponse] {
		return each(executors(v), func(p *mesosv1.OperatorResponse_GetExecutors) *mesosv1.OperatorResponse {
			return &mesosv1.OperatorResponse{GetExecutors: p}
		})
	},
	mesosv1.OperatorCall_GET_TASKS: func(v *mastercore.View) iter.Seq[*mesosv1.OperatorResponse] {
		return each(tasks(v), func(p *mesosv1.OperatorResponse_GetTasks) *mesosv1.OperatorResponse {
			return &mesosv1.OperatorResponse{GetTasks: p}
		})
	},
	mesosv1.OperatorCall_GET_ROLES: func(v *mastercore.View) iter.Seq[*mesosv1.OperatorResponse] {
		return one(&mesosv1.OperatorResponse{GetRoles: &mesosv1.OperatorResponse_GetRoles{Roles: rolesWith(v, allotted(v))}})
	},
	mesosv1.OperatorCall_GET_WEIGHTS: func(v *mastercore.View) iter.Seq[*mesosv1.OperatorResponse] {
		out := &mesosv1.OperatorResponse_GetWeights{}
		for r := range v.Roles() {
			if r.Weight == registry.DefaultWeight {
				continue
			}
			out.WeightInfos = append(out.WeightInfos, &mesosv1.WeightInfo{Role: &r.Role, Weight: new(r.Weight.Float())})
		}
		return one(&mesosv1.OperatorResponse{GetWeights: out})
	},
	mesosv1.OperatorCall_GET_QUOTA: func(v *mastercore.View) iter.Seq[*mesosv1.OperatorResponse] {
		return one(&mesosv1.OperatorResponse{GetQuota: &mesosv1.OperatorResponse_GetQuota{Status: quotaStatus(v)}})
	},
	mesosv1.OperatorCall_GET_OPERATIONS: func(v *mastercore.View) iter.Seq[*mesosv1.OperatorResponse] {
		out := &mesosv1.OperatorResponse_GetOperations{}
		for op := range v.Operations() {
			out.Operations = append(out.Operations, mesosv1.OperationOf(op.Framework, op.Kind, op.UUID, &offer.OperationStatus{ID: op.ID, SlaveID: op.Slave, State: op.State}))
		}
		return one(&mesosv1.OperatorResponse{GetOperations: out})
	},
	mesosv1.OperatorCall_GET_MAINTENANCE_SCHEDULE: func(v *mastercore.View) iter.Seq[*mesosv1.OperatorResponse] {
		return one(&mesosv1.OperatorResponse{GetMaintenanceSchedule: &mesosv1.OperatorResponse_GetMaintenanceSchedule{Schedule: mesosv1.ScheduleOf(v.Schedule().Windows)}})
	},
	mesosv1.OperatorCall_GET_MAINTENANCE_STATUS: func(v *mastercore.View) iter.Seq[*mesosv1.OperatorResponse] {
		return one(&mesosv1.OperatorResponse{GetMaintenanceStatus: &mesosv1.OperatorResponse_GetMaintenanceStatus{Status: clusterStatus(v)}})
	},
}

// each makes one part of another.
func each[A, B any](parts iter.Seq[A], of func(A) B) iter.Seq[B] {
	return func(yield func(B) bool) {
		for p := range parts {
			if !yield(of(p)) {
				return
			}
		}
	}
}

func one[A any](part A) iter.Seq[A] { return func(yield func(A) bool) { yield(part) } }
