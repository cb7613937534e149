package masterhttp

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/meros-project/meros/internal/storage/history"
	"github.com/meros-project/meros/offer"
)

// maxHistoryQueries bounds the requests for /history in flight. They do not use Source.Turn, since
// they may wait for a slave for seconds.
const maxHistoryQueries = 32

type recordJSON struct {
	ID            offer.TaskID       `json:"id"`
	Name          string             `json:"name"`
	Framework     offer.FrameworkID  `json:"framework_id"`
	FrameworkName string             `json:"framework_name"`
	Executor      offer.ExecutorID   `json:"executor_id,omitzero"`
	Slave         offer.SlaveID      `json:"slave_id"`
	Role          string             `json:"role"`
	State         offer.State        `json:"state"`
	Reason        offer.Reason       `json:"reason,omitzero"`
	Message       string             `json:"message,omitzero"`
	Command       string             `json:"command,omitzero"`
	Function      string             `json:"function,omitzero"`
	Started       time.Time          `json:"started,omitzero"`
	Ended         time.Time          `json:"ended,omitzero"`
	ExitCode      *int               `json:"exit_code,omitzero"`
	Signal        int                `json:"signal,omitzero"`
	CPUSeconds    float64            `json:"cpu_seconds,omitzero"`
	PeakMemory    uint64             `json:"peak_memory_bytes,omitzero"`
	PeakRSS       uint64             `json:"peak_rss_bytes,omitzero"`
	Resources     map[string]float64 `json:"resources"`
	Labels        []labelJSON        `json:"labels,omitzero"`
}

type labelJSON struct {
	Key   string `json:"key"`
	Value string `json:"value"`
}

func showRecord(r *history.Record) recordJSON {
	out := recordJSON{ID: r.ID, Name: r.Name, Framework: r.Framework, FrameworkName: r.FrameworkName, Executor: r.Executor, Slave: r.Slave,
		Role: r.Role, State: r.State, Reason: r.Reason, Message: r.Message, Command: r.Command, Function: r.Function,
		Started: r.Started, Ended: r.Ended, CPUSeconds: r.CPUTime.Seconds(), PeakMemory: r.PeakMemory, PeakRSS: r.PeakRSS,
		Resources: map[string]float64{}}
	if r.Exit != nil {
		if out.Signal = r.Exit.Signal; out.Signal == 0 {
			out.ExitCode = &r.Exit.Code
		}
	}
	for _, q := range r.Resources {
		out.Resources[q.Name] = q.Amount.Float()
	}
	for _, l := range r.Labels {
		out.Labels = append(out.Labels, labelJSON{l.Key, l.Value})
	}
	return out
}

// history answers with a page of ended tasks, and the slaves whose tasks are missing from it.
func (h *handler) history(w http.ResponseWriter, r *http.Request) {
	q, err := historyQuery(r)
	if err != nil {
		fail(w, http.StatusBadRequest, err)
		return
	}
	release, err := h.historyQueries.Take(r.Context(), "queries of the history", maxHistoryQueries)
	if err != nil {
		w.Header().Set("Retry-After", "1")
		fail(w, http.StatusServiceUnavailable, err)
		return
	}
	defer release()
	result, err := h.s.CLI.History(r.Context(), q)
	if err != nil {
		fail(w, statusOf(err), err)
		return
	}
	out := struct {
		Tasks   []recordJSON      `json:"tasks"`
		Missing []history.Missing `json:"missing"`
		Next    string            `json:"next,omitzero"`
	}{Tasks: make([]recordJSON, len(result.Records)), Missing: append([]history.Missing{}, result.Missing...)}
	for i := range result.Records {
		out.Tasks[i] = showRecord(&result.Records[i])
	}
	if result.Next != nil {
		out.Next = result.Next.Cursor()
	}
	reply(w, out)
}

// keptOutput answers with a stream of a task whose slave was removed.
func (h *handler) keptOutput(w http.ResponseWriter, r *http.Request) {
	params := r.URL.Query()
	task := history.Key{Slave: offer.SlaveID(params.Get("slave_id")), Framework: offer.FrameworkID(params.Get("framework_id")), ID: offer.TaskID(params.Get("task_id"))}
	stream := cmp.Or(strings.ToLower(params.Get("stream")), "stdout")
	if stream != "stdout" && stream != "stderr" {
		fail(w, http.StatusBadRequest, fmt.Errorf("stream %.80q: must be stdout or stderr", stream))
		return
	}
	release, err := h.historyQueries.Take(r.Context(), "queries of the history", maxHistoryQueries)
	if err != nil {
		fail(w, http.StatusServiceUnavailable, err)
		return
	}
	defer release()
	switch data, cut, err := h.s.CLI.KeptOutput(r.Context(), task, stream); {
	case errors.Is(err, history.ErrNotKept):
		fail(w, http.StatusNotFound, fmt.Errorf("the output of task %.80q on slave %.40q %w", task.ID, task.Slave, err))
	case err != nil:
		fail(w, statusOf(err), err)
	default:
		reply(w, map[string]any{"data": data, "cut": cut})
	}
}

func historyQuery(r *http.Request) (q history.Query, err error) {
	params := r.URL.Query()
	refuse := func(name string, why any) {
		err = cmp.Or(err, error(offer.Refuse(offer.ReasonInvalidField, fmt.Sprintf("%s %.80q: %v", name, params.Get(name), why))))
	}
	text := func(name string) string {
		if len(params.Get(name)) > offer.MaxText {
			refuse(name, fmt.Sprintf("is too long (allowed: %d bytes)", offer.MaxText))
		}
		return params.Get(name)
	}
	flag := func(name string) bool {
		value := strings.ToLower(params.Get(name))
		if value != "" && value != "true" && value != "false" {
			refuse(name, "must be true or false")
		}
		return value == "true"
	}
	moment := func(name string) time.Time {
		t, bad := history.ParseTime(params.Get(name), time.Now().UTC())
		if bad != nil {
			refuse(name, bad)
		}
		return t
	}
	q = history.Query{Framework: offer.FrameworkID(text("framework_id")), Slave: offer.SlaveID(text("slave_id")), ID: offer.TaskID(text("task_id")),
		Name: text("name"), Role: text("role"), Since: moment("since"), Until: moment("until"), Failed: flag("failed"), Live: flag("live")}
	if !q.Until.IsZero() && q.Until.Before(q.Since) {
		refuse("until", "must not be before since")
	}
	if state := params.Get("state"); state != "" && (q.State.UnmarshalText([]byte(strings.ToUpper(state))) != nil || !q.State.Terminal()) {
		refuse("state", "must be a final state such as TASK_FINISHED or TASK_FAILED")
	}
	if q.Live && (q.Framework == "" || q.Slave == "" || q.ID == "") {
		refuse("live", "needs framework_id, slave_id and task_id")
	}
	var bad error
	if q.Before, bad = history.ParseCursor(text("cursor")); bad != nil {
		refuse("cursor", bad)
	}
	if q.Limit, bad = number(r, "limit", defaultLimit, history.MaxLimit); bad != nil || q.Limit == 0 {
		refuse("limit", fmt.Sprintf("must be a number from 1 to %d", history.MaxLimit))
	}
	return q, err
}
