package work

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/launcher/job"
)

func TestBatch_WaitingMembersHideNoOtherJob(t *testing.T) {
	t.Setenv("MEROS_CONFIG", filepath.Join(t.TempDir(), "none"))
	waiting := []job.Job{{ID: "new"}, {ID: "a_3", Parent: "a"}, {ID: "a_2", Parent: "a"}, {ID: "a_1", Parent: "a"}, {ID: "held"}}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		query := r.URL.Query()
		page := job.Page{Jobs: slices.DeleteFunc(slices.Clone(waiting), func(j job.Job) bool { return query.Has("top") && j.Parent != "" })}
		if limit, _ := strconv.Atoi(query.Get("limit")); len(page.Jobs) > limit {
			page.Jobs, page.Next = page.Jobs[:limit], "1"
		}
		_ = json.NewEncoder(w).Encode(page)
	}))
	defer server.Close()

	for limit, want := range map[string]string{
		"0": "new a_3 a_2 a_1 held",
		"5": "new a_3 a_2 a_1 held",
		"4": "new held a_3 a_2",
		"2": "new held",
		"1": "new",
	} {
		var out, notices strings.Builder
		cmd := newBatch()
		cmd.SetArgs([]string{"--state", "waiting", "--limit", limit, "--master", server.URL, "--launcher", server.URL})
		cmd.SetOut(&out)
		cmd.SetErr(&notices)
		require.NoError(t, cmd.ExecuteContext(t.Context()))

		var ids []string
		for row := range strings.Lines(out.String()) {
			ids = append(ids, strings.Fields(row)[0])
		}
		assert.Equal(t, "JOB "+want, strings.Join(ids, " "), "limit %s", limit)
		assert.Equal(t, len(ids)-1 < len(waiting), strings.Contains(notices.String(), "--limit 0 lists all"), "limit %s", limit)
	}
}
