package main

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"
)

// A master has 25,000 tasks, of which some end, and others come, between two pages.
func TestNoTaskIsMissedOrRepeatedWhileOthersEnd(t *testing.T) {
	t.Parallel()
	const lasting = 24_000
	var tasks []taskRow
	for i := range 1000 {
		tasks = append(tasks, taskRow{ID: fmt.Sprint("short-", i), FrameworkID: "f"})
	}
	for i := range lasting {
		tasks = append(tasks, taskRow{ID: fmt.Sprint("long-", i), FrameworkID: "f"})
	}
	master := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		limit, _ := strconv.Atoi(r.URL.Query().Get("limit"))
		offset, _ := strconv.Atoi(r.URL.Query().Get("offset"))
		from := min(offset, len(tasks))
		_ = json.NewEncoder(w).Encode(map[string]any{"tasks": tasks[from:min(from+limit, len(tasks))]})
		if tasks[0].ID == "short-0" {
			tasks = append(tasks[1000:], taskRow{ID: "new", FrameworkID: "f"})
		}
	}))
	defer master.Close()
	f := masterFlags{addresses: []string{master.Listener.Addr().String()}}
	rows, err := f.listTasks(t.Context(), "", "")
	require.NoError(t, err)
	times := map[string]int{}
	for _, r := range rows {
		times[r.ID]++
	}
	var wrong []string
	for i := range lasting {
		if id := fmt.Sprint("long-", i); times[id] != 1 {
			wrong = append(wrong, fmt.Sprint(id, " is there ", times[id], " times"))
		}
	}
	require.Empty(t, wrong)
}
