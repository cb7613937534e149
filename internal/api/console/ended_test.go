package console_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/framework/clustertest"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
	"github.com/meros-project/meros/offer/access/pki"
	"github.com/meros-project/meros/offer/resource"
)

func TestEndedTasksOutliveTheLeader(t *testing.T) {
	t.Parallel()
	c := clustertest.Start(t, clustertest.Config{Slaves: 2, Configure: func(i int, cfg *meros.Config) { cfg.NoSlave = i == 0 }})
	r, l := newReader(t, c, 0), runLauncher(t, c, "shop", "*")
	submit := func(id, line string) {
		require.NoError(t, l.Submit(launcher.Task{Task: offer.Task{ID: offer.TaskID(id), Resources: resource.Must("cpus:0.1;mem:32"),
			Command: &offer.Command{Value: line, Shell: true}}}))
	}
	for n := range 51 {
		submit(fmt.Sprint("short-", n), "true")
	}
	submit("broken", "echo '<b>' >&2; exit 3")
	submit("long", "exec sleep 3600")
	r.page("tasks?page=2", http.StatusOK, "53 tasks")
	r.page("tasks?since=1h&page=2", http.StatusOK, "52 tasks", "51 to 52 of 52")
	task := fmt.Sprintf("task?framework=%s&id=", l.Session().ID())
	r.page(task+"long", http.StatusOK, "exec sleep 3600", "file=stdout")
	testenv.Eventually(t, "the acknowledgements", func() bool {
		_, held := r.do(http.MethodGet, "/tasks?order=none", "")
		return strings.Count(held, `"framework_id"`) == 1
	})

	c.Kill(1)
	c.Restart(0)
	require.NotContains(t, r.page("tasks", http.StatusOK, "Part of the history is missing: slave node1 (s-1)"), "meros run")
	r.page(task+"broken", http.StatusNotFound, "slave node1 (s-1)")
	c.Restart(1)

	r.page("tasks", http.StatusOK, "More than 50 tasks", `rel="next"`, "id=long")
	r.page("tasks?since=24h&state=failed", http.StatusOK, "1 task<", "id=broken", `<option value="24h" selected>`)
	r.page("tasks?q=SHORT-50", http.StatusOK, "1 task<")
	r.page("tasks?until=24h", http.StatusOK, "Nothing matches")
	r.page("tasks?since=soon", http.StatusBadRequest, "must be an age such as")
	r.page(task+"broken", http.StatusOK, "echo &#39;&lt;b&gt;&#39; &gt;&amp;2; exit 3", "Exited with status 3", "Peak memory", "CPU time", "file=stderr")
	r.page(task+"broken&tab=stdout", http.StatusOK, "file=stdout")
	r.follow("log" + strings.TrimPrefix(task, "task") + "broken&file=stderr")("<b>")

	policy, m := access.Initial(), c.Node(0).Master()
	policy.Rules = append(policy.Rules, access.Rule{Principals: []string{"group:local"}, Grant: "admin"},
		access.Rule{Principals: []string{"ann"}, Grant: "tenant", Apps: []string{"/alpha"}})
	require.NoError(t, m.SetPolicy(t.Context(), policy))
	token, err := m.CreateToken(t.Context(), pki.TokenSpec{Principal: "ann"})
	require.NoError(t, err)
	ann := r.with("Authorization", "Bearer "+token.Token)
	ann.page("tasks", http.StatusOK, "0 tasks", "meros run")
	ann.page(task+"broken", http.StatusNotFound, "Slaves forget")
	_, body := ann.do(http.MethodGet, "/history", "")
	require.Contains(t, body, `"tasks":[]`)
}
