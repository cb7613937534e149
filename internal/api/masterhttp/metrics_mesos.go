package masterhttp

import (
	"fmt"
	"net/http"

	"github.com/meros-project/meros/internal/api/metrics"
	"github.com/meros-project/meros/internal/base/lazy"
	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// messageKeys has Mesos' names for the counters of messages that a leader receives.
var messageKeys = map[message.Kind]string{
	message.KindSlaveRegister:        "register_slave",
	message.KindSlaveReregister:      "reregister_slave",
	message.KindSlaveUnregister:      "unregister_slave",
	message.KindStatusUpdate:         "status_update",
	message.KindOperationUpdate:      "operation_status_update",
	message.KindExecutorExited:       "exited_executor",
	message.KindFromExecutor:         "executor_to_framework",
	message.KindToExecutor:           "framework_to_executor",
	message.KindSubscribe:            "register_framework",
	message.KindTeardown:             "unregister_framework",
	message.KindAccept:               "launch_tasks",
	message.KindDecline:              "decline_offers",
	message.KindRevive:               "revive_offers",
	message.KindSuppress:             "suppress_offers",
	message.KindKillTask:             "kill_task",
	message.KindAcknowledge:          "status_update_acknowledgement",
	message.KindAcknowledgeOperation: "operation_status_update_acknowledgement",
	message.KindReconcile:            "reconcile_tasks",
	message.KindReconcileOperations:  "reconcile_operations",
	message.KindRequest:              "resource_request",
}

var mesosDuration = lazy.Regexp(`^[0-9]+(\.[0-9]+)?(ns|us|ms|secs|mins|hrs|days|weeks)$`)

// metricsOfMesos has no use for Mesos' parameter timeout, because no metric blocks.
func (h *handler) metricsOfMesos(w http.ResponseWriter, r *http.Request) {
	if timeout := r.URL.Query().Get("timeout"); h.s.MesosCompat && timeout != "" && !mesosDuration().MatchString(timeout) {
		http.Error(w, fmt.Sprintf("timeout %.40q: must be a duration such as 5secs", timeout), http.StatusBadRequest)
		return
	}
	metrics.WriteMesos(w, h.mesosFigures(r))
}

// mesosFigures adds the metrics that have only a name in Mesos, and none for Prometheus.
func (h *handler) mesosFigures(r *http.Request) []metrics.Figure {
	out := h.s.Figures()
	add := func(name string, value float64) { out = append(out, metrics.Figure{Mesos: name, Value: value}) }
	add("master/operator_event_stream_subscribers", float64(h.watchers.Len()))
	v := h.s.View(r.Context())
	if v == nil {
		return out
	}
	f := v.Figures()
	out = append(out, figuresOf(&f)...)
	add("master/frameworks_inactive", float64(f.Away))
	for kind, key := range messageKeys {
		add("master/messages_"+key, float64(f.Messages[kind]))
	}
	pending := 0
	for op := range v.Operations() {
		if op.State == offer.OperationPending {
			pending++
		}
	}
	add("master/operations/pending", float64(pending))
	for _, name := range []string{resource.CPUs, resource.Mem, resource.Disk} {
		add("allocator/mesos/resources/"+name+"/total", f.Total.Get(name).Float())
		add("allocator/mesos/resources/"+name+"/offered_or_allocated", (f.Used.Get(name) + f.Offered.Get(name)).Float())
	}
	addRoleFigures(v, f.Total, add)
	return out
}

func addRoleFigures(v *mastercore.View, total resource.Quantities, add func(name string, value float64)) {
	uses, weights := usesOf(v), map[string]float64{}
	for r := range v.Roles() {
		weights[r.Role] = r.Weight.Float()
		for setting, amounts := range map[string]resource.Quantities{"guarantee": r.Guarantee, "limit": r.Limit} {
			for _, q := range amounts {
				key := "allocator/mesos/quota/roles/" + r.Role + "/resources/" + q.Name + "/"
				add(key+setting, q.Amount.Float())
				add(key+"consumed", uses.of(r.Role).consumed[q.Name].Float())
			}
		}
	}
	for role, use := range uses {
		share := 0.0
		for _, q := range total {
			share = max(share, use.Resources[q.Name].Float()/q.Amount.Float())
		}
		if weight := weights[role]; weight > 0 {
			share /= weight
		}
		add("allocator/mesos/roles/"+role+"/shares/dominant", share)
	}
}
