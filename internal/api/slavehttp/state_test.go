package slavehttp_test

import (
	"context"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/api/slavehttp"
	"github.com/meros-project/meros/internal/core/slavecore"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// An executor is what metrics and dashboards look at on a slave.
type executor struct {
	ID, Source, Container, Directory string
	Tasks                            []task
	Queued                           []task `json:"queued_tasks"`
	Completed                        []task `json:"completed_tasks"`
}

type task struct {
	ID     string
	State  string
	Labels []struct{ Key, Value string }
}

func TestTasksStandUnderTheirExecutors(t *testing.T) {
	at := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	row := func(id offer.TaskID, executor offer.ExecutorID, state offer.State, told time.Time) slavecore.TaskView {
		return slavecore.TaskView{Task: &offer.Task{ID: id, Resources: resource.Must("cpus:1"), Labels: []resource.Label{{Key: "team", Value: "a"}}},
			Executor: executor, Container: "c-" + string(id), State: state, Status: offer.Status{State: state, Time: told}}
	}
	v := &slavecore.View{Slave: offer.Slave{ID: "s-1", Hostname: "h", Address: "10.0.0.7:5051", Resources: resource.Must("cpus:8;cpus(ops):2")},
		Frameworks: []slavecore.FrameworkView{{Framework: &offer.Framework{ID: "f-1", Name: "fw"},
			Executors: []slavecore.ExecutorView{{Executor: offer.Executor{ID: "e"}, Container: "c-e"}},
			Tasks: []slavecore.TaskView{row("alone", "", offer.Running, at), row("one", "e", offer.Running, at), row("two", "e", offer.Failed, at),
				row("three", "e", offer.Staging, time.Time{})}}}}
	h := slavehttp.New(slavehttp.Source{View: func(context.Context) *slavecore.View { return v }, Master: func() string { return "10.0.0.1:5050" }, Made: at,
		Version: "1.2"})
	w := httptest.NewRecorder()
	h.ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/state", nil))
	require.Equal(t, http.StatusOK, w.Code)
	var got struct {
		PID        string
		Version    string
		Start      float64 `json:"start_time"`
		Resources  struct{ CPUs float64 }
		Reserved   map[string]struct{ CPUs float64 } `json:"reserved_resources"`
		Frameworks []struct {
			Name      string
			Executors []executor
		}
	}
	require.NoError(t, json.Unmarshal(w.Body.Bytes(), &got), "%s", w.Body)
	require.Equal(t, "slave(1)@10.0.0.7:5051", got.PID)
	require.Equal(t, "1.2", got.Version)
	require.EqualValues(t, at.Unix(), got.Start)
	require.Equal(t, 10.0, got.Resources.CPUs)
	require.Equal(t, 2.0, got.Reserved["ops"].CPUs)
	labels := []struct{ Key, Value string }{{"team", "a"}}
	require.Equal(t, []executor{
		{"e", "e", "c-e", "/frameworks/f-1/executors/e", []task{{"one", "TASK_RUNNING", labels}}, []task{{"three", "TASK_STAGING", labels}},
			[]task{{"two", "TASK_FAILED", labels}}},
		{"alone", "alone", "c-alone", "/frameworks/f-1/tasks/alone", []task{{"alone", "TASK_RUNNING", labels}}, []task{}, []task{}},
	}, got.Frameworks[0].Executors)
}
