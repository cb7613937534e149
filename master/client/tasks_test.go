package client

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/offer"
)

// A master has 25,000 tasks, of which some end, and others come, between two pages.
func TestTasksPagingMissesNothing(t *testing.T) {
	t.Parallel()
	const lasting = 24_000
	var tasks []Task
	for i := range 1000 {
		tasks = append(tasks, Task{ID: offer.TaskID(fmt.Sprint("short-", i)), Framework: "f"})
	}
	for i := range lasting {
		tasks = append(tasks, Task{ID: offer.TaskID(fmt.Sprint("long-", i)), Framework: "f"})
	}
	master := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/tasks" {
			return
		}
		limit, _ := strconv.Atoi(r.URL.Query().Get("limit"))
		offset, _ := strconv.Atoi(r.URL.Query().Get("offset"))
		from := min(offset, len(tasks))
		_ = json.NewEncoder(w).Encode(map[string]any{"tasks": tasks[from:min(from+limit, len(tasks))]})
		if tasks[0].ID == "short-0" {
			tasks = append(tasks[1000:], Task{ID: "new", Framework: "f"})
		}
	}))
	defer master.Close()
	rows, err := newClient(t, Config{}, master.Listener.Addr().String()).Tasks(t.Context(), TaskFilter{})
	require.NoError(t, err)
	times := map[string]int{}
	for _, r := range rows {
		times[string(r.ID)]++
	}
	var wrong []string
	for i := range lasting {
		if id := fmt.Sprint("long-", i); times[id] != 1 {
			wrong = append(wrong, fmt.Sprint(id, " is there ", times[id], " times"))
		}
	}
	require.Empty(t, wrong)
}

// An older master ignores the parameter.
func TestTasks_ContainingIsCheckedAgain(t *testing.T) {
	t.Parallel()
	tasks := []Task{{ID: "shop_Web.1"}, {ID: "2", Name: "cobweb"}, {ID: "db.3", Name: "db"}}
	master := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_ = json.NewEncoder(w).Encode(map[string]any{"tasks": tasks})
	}))
	defer master.Close()
	found, err := newClient(t, Config{}, master.Listener.Addr().String()).Tasks(t.Context(), TaskFilter{Containing: "WEB"})
	require.NoError(t, err)
	require.Equal(t, tasks[:2], found)
}
