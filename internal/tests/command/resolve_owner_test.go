package command

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/testenv"
)

// Framework f-9 gives its tasks the names and IDs that Marathon and Chronos would.
func TestLogs_TakesTasksOnlyFromTheirScheduler(t *testing.T) {
	testenv.Integration(t) // slow
	t.Parallel()
	const uuid = ".1a2b3c4d-0000-4000-8000-0123456789ab"
	type row = map[string]any
	names := map[string]string{"f-1": "marathon", "f-2": "chronos", "f-3": "nightly", "f-9": "other"}
	task := func(framework, id, name, state string) row {
		return row{"framework_id": framework, "id": id, "name": name, "state": state, "slave_id": "s-1"}
	}
	remembered := []row{
		task("f-1", "web"+uuid, "instance", "TASK_KILLED"), task("f-9", "web"+uuid, "instance", "TASK_RUNNING"),
		task("f-2", "ct:1:0:backup", "ChronosTask:backup", "TASK_FINISHED"), task("f-9", "ct:2:0:backup", "ChronosTask:backup", "TASK_RUNNING"),
		task("f-3", "ct:3:0:backup", "ChronosTask:backup", "TASK_FINISHED"), task("f-9", "ct:2:0:report", "ChronosTask:report", "TASK_RUNNING"),
		task("f-9", "clean", "clean", "TASK_FINISHED"),
	}
	forgotten := []row{task("f-9", "ct:3:0:report", "ChronosTask:report", "TASK_FINISHED"),
		task("f-2", "ct:2:0:Report", "ChronosTask:Report", "TASK_FINISHED"), task("f-2", "ct:1:0:report", "ChronosTask:report", "TASK_FINISHED")}
	for _, r := range forgotten {
		r["framework_name"] = names[r["framework_id"].(string)]
	}
	// One server is the master, the slave and Chronos. A task's output is the path of its file.
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var frameworks, tasks []row
		for id, name := range names {
			frameworks = append(frameworks, row{"id": id, "name": name, "webui_url": "http://" + r.Host + "/" + name})
		}
		for _, task := range remembered {
			if only := r.FormValue("framework_id"); only == "" || only == task["framework_id"] {
				tasks = append(tasks, task)
			}
		}
		jobs := row{"jobs": []row{{"name": "backup"}, {"name": "report"}, {"name": "clean"}, {"name": "lost", "status": "success"}}}
		answers := map[string]any{"/frameworks": row{"frameworks": frameworks}, "/tasks": row{"tasks": tasks}, "/history": row{"tasks": forgotten},
			"/slaves":               row{"slaves": []row{{"id": "s-1", "pid": "slave(1)@" + r.Host, "address": r.Host}}},
			"/service/chronos/ping": row{}, "/service/chronos/v1/scheduler/jobs/summary": jobs, "/nightly/v1/scheduler/jobs/summary": jobs}
		if answer, ok := answers[r.URL.Path]; ok {
			assert.NoError(t, json.NewEncoder(w).Encode(answer))
		} else if r.URL.Path == "/health" && r.URL.Query().Has("slave_id") {
			w.WriteHeader(http.StatusNoContent)
		} else if r.URL.Path == "/files/follow" {
			w.Header().Set("Meros-End", "true")
			fmt.Fprintln(w, r.FormValue("path"))
		} else {
			http.NotFound(w, r)
		}
	}))
	defer server.Close()
	for line, want := range map[string]string{
		"web":                    "/f-1/tasks/web.",
		"backup":                 "/f-2/tasks/ct:1:0:backup/",
		"report":                 "/f-2/tasks/ct:1:0:report/",
		"backup --framework f-9": "/f-9/tasks/ct:2:0:backup/",
		"backup --chronos " + server.URL + "/nightly": "/f-3/tasks/ct:3:0:backup/",
		"clean": "is the id of a task in f-9; job:clean is another thing of that name",
	} {
		out, errs, code := runMeros(t, append([]string{"logs", "--master", server.URL}, strings.Fields(line)...)...)
		assert.Zero(t, code, "%s: %s", line, errs)
		assert.Contains(t, out+errs, want, line)
		require.LessOrEqual(t, strings.Count(out, "\n"), 1, line)
	}
	_, errs, _ := runMeros(t, "logs", "--master", server.URL, "lost")
	require.Contains(t, errs, "job lost has run, but no slave that answers has a record of it")
}
