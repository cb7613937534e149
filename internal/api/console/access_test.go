package console_test

import (
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/clustertest"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
	"github.com/meros-project/meros/offer/access/pki"
	"github.com/meros-project/meros/offer/resource"
)

const (
	owners  = "owner operator"
	readers = "owner other viewer operator"
	named   = readers + " stranger" // lists are filtered
)

type routeRow struct{ route, query, allowed string }

// routeRows says who may call each route. The query task names a task of the owner.
func routeRows(task string) []routeRow {
	return []routeRow{
		{"GET /ui", "", named + " nobody"},
		{"GET /ui/static/console.js", "", named + " nobody"},
		{"GET /ui/signin", "?code=wrong", ""}, // only the code counts
		{"GET /ui/{other}", "", named},
		{"GET /ui/{$}", "", named},
		{"GET /ui/queue", "", named},
		{"GET /ui/roles", "", readers},
		{"GET /ui/usage", "", readers},
		{"GET /ui/pools", "", ""},
		{"GET /ui/slaves", "", readers},
		{"GET /ui/slave", "?id=s-1", readers},
		{"GET /ui/frameworks", "", named},
		{"GET /ui/tasks", "", named},
		{"GET /ui/task", task, owners + " viewer"},
		{"GET /ui/log", task + "&file=stdout&before=100", owners},
		{"GET /ui/download", task + "&file=stdout", owners},
		{"GET /ui/services", "", named},
		{"GET /ui/service", "?id=/alpha/web", owners},
		{"GET /ui/jobs", "", named},
		{"GET /ui/job", "?name=alpha-job", owners},
		{"GET /ui/objects", "", named},
		{"GET /ui/object", "?name=a", ""}, // no controller runs here; see TestObjects
		{"GET /ui/batch", "", named},
		{"GET /ui/batchjob", "?id=alpha-call", owners},
		{"POST /ui/cancel", "?id=alpha-call", owners},
		{"POST /ui/retry", "?id=alpha-call", owners},
		{"POST /ui/cancelall", "?name=alpha-function", owners + " other"}, // who selects none
		{"POST /ui/retryall", "?name=alpha-function", owners + " other"},
		{"POST /ui/pauseschedule", "?name=alpha-yearly", owners},
		{"POST /ui/resumeschedule", "?name=alpha-yearly", owners},
		{"POST /ui/deleteschedule", "?name=alpha-yearly", owners},
		{"POST /ui/kill", task, owners},
		{"POST /ui/drain", "?id=s-99", "operator"},
		{"POST /ui/reactivate", "?id=s-99", "operator"},
		{"POST /ui/scale", "?id=/alpha/web&instances=2", owners},
		{"POST /ui/restart", "?id=/alpha/web", owners},
		{"POST /ui/rollback", "?id=/alpha/web&version=2026-01-01T00:00:00Z", owners},
		{"GET /ui/rollback", "?id=/alpha/web", owners},
		{"POST /ui/run", "?name=alpha-job", owners},
		{"POST /ui/pause", "?name=alpha-job", owners},
		{"POST /ui/resume", "?name=alpha-job", owners},
		{"POST /ui/link", "", named},
		{"POST /ui/signout", "", named},
	}
}

// checkEveryRoute runs every route against every kind of caller, for the objects of ann in the
// cluster of TestTenants. The query task names her task.
func checkEveryRoute(t *testing.T, c *clustertest.Cluster, calls *launcher.Launcher, task string) {
	// A caller without a token would be a local admin here, so nobody has an invalid one.
	tokens := map[string]string{"nobody": "invalid"}
	for caller, spec := range map[string]pki.TokenSpec{
		"owner":    {Principal: "ann"},
		"other":    {Principal: "bob"},
		"viewer":   {Principal: "prometheus", Groups: []string{access.GroupViewer}},
		"operator": {Principal: "ops", Groups: []string{access.GroupOperator}},
		"stranger": {Principal: "carol"}, // has no rule
	} {
		token, err := c.Node(0).Master().CreateToken(t.Context(), spec)
		require.NoError(t, err)
		tokens[caller] = token.Token
	}
	r := newReader(t, c, 0).with("Content-Type", "application/json")
	yearly := job.Periodic{Name: "alpha-yearly", Cron: "0 0 1 1 *", Task: laterJob("", "alpha-function")}
	yearly.Task.Start = time.Time{}
	for _, row := range routeRows(task) {
		method, path, _ := strings.Cut(strings.NewReplacer("{$}", "", "{other}", "nothing").Replace(row.route), " ")
		for caller, token := range tokens {
			if strings.HasSuffix(path, "schedule") { // the previous caller may have deleted it
				require.NoError(t, calls.SetPeriodic(t.Context(), yearly))
			}
			answer, text := r.with("Authorization", "Bearer "+token).do(method, path+row.query, "")
			status := answer.StatusCode
			if _, content, found := strings.Cut(text, "<main"); found {
				text = content
			}
			what := []any{"%s, %s: %d %.500s", caller, row.route, status, text}
			// A task that the caller may not see is reported as unknown.
			denied := status == 401 || status == 403 || status == 404 && strings.Contains(text, "that you may see")
			assert.Equal(t, slices.Contains(strings.Fields(row.allowed), caller), !denied, what...)
			assert.Less(t, status, 500, what...)
			if !denied && (caller == "other" || caller == "stranger") {
				assert.False(t, strings.Contains(text, "alpha"), what...)
			}
			if !strings.Contains(owners, caller) {
				assert.False(t, strings.Contains(text, "hello from alpha"), what...)
			}
		}
	}
}

func TestTask_ShowsAnExecutorsStderrOnlyToItsReaders(t *testing.T) {
	t.Parallel()
	c := clustertest.Start(t, clustertest.Config{})
	l := runLauncher(t, c, "alpha", "*")
	small := resource.Must("cpus:0.1;mem:32")
	executor := &offer.Executor{ID: "e", Resources: small, Command: &offer.Command{Shell: true, Value: "echo hunter$((1+1)) >&2; exit 1"}}
	require.NoError(t, l.Submit(launcher.Task{Task: offer.Task{ID: "t", Resources: small, Executor: executor}}))
	testenv.Eventually(t, "the subscription", func() bool { return l.Session() != nil })
	page := "task?id=t&framework=" + string(l.Session().ID())
	admin := newReader(t, c, 0)
	admin.page(page, http.StatusOK, "its executor ended", "hunter2")

	policy := access.Initial()
	policy.Rules = append(policy.Rules, access.Rule{Principals: []string{"group:local"}, Grant: "admin"})
	require.NoError(t, c.Node(0).Master().SetPolicy(t.Context(), policy))
	token, err := c.Node(0).Master().CreateToken(t.Context(), pki.TokenSpec{Principal: "prometheus", Groups: []string{access.GroupViewer}})
	require.NoError(t, err)
	viewer := admin.with("Authorization", "Bearer "+token.Token)
	require.NotContains(t, viewer.page(page, http.StatusOK, "its executor ended"), "hunter2")
}
