package console_test

import (
	"context"
	"fmt"
	"html"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/framework/clustertest"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/internal/api/launcherapi"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// registerJobs runs a durable launcher on a node.
func registerJobs(t *testing.T, n *meros.Node) *launcher.Launcher {
	l, err := launcher.New(launcher.Config{Store: store.InCluster()})
	require.NoError(t, err)
	require.NoError(t, n.Register("calls", l.Serve))
	return l
}

// laterJob is a job that does not start by itself.
func laterJob(id, name string) launcher.Task {
	return launcher.Task{Start: time.Date(2100, 1, 1, 0, 0, 0, 0, time.UTC),
		Task: offer.Task{ID: offer.TaskID(id), Name: name, Resources: resource.Must("cpus:0.1;mem:32"), Command: &offer.Command{Shell: true, Value: "true"}}}
}

func TestBatchGangLinksItsTasks(t *testing.T) {
	t.Parallel()
	var l *launcher.Launcher
	c := clustertest.Start(t, clustertest.Config{Setup: func(_ int, n *meros.Node) { l = registerJobs(t, n) }})
	gang := launcher.Group{ID: "pair", Tasks: []launcher.Task{{Task: laterJob("left", "solve").Task}, {Task: laterJob("right", "solve").Task}}}
	_, err := l.Call(t.Context(), launcher.Request{Groups: []launcher.Group{gang}})
	require.NoError(t, err)
	newReader(t, c, 0).page("batchjob?id=pair", http.StatusOK, "Gang of 2", `id=left">left<`, `id=right">right<`)
}

func TestBatch(t *testing.T) {
	t.Parallel()
	var l *launcher.Launcher
	c := clustertest.Start(t, clustertest.Config{Slaves: -1, Setup: func(_ int, n *meros.Node) { l = registerJobs(t, n) }})
	r := newReader(t, c, 0)
	array, odd := laterJob("sweep", "trial"), laterJob("a%b?c=<i>", "<i>odd")
	array.Start, array.Array = time.Time{}, &launcher.Array{First: 1, Last: 60}
	odd.Task.Labels = []resource.Label{{Key: "Customer", Value: "Ann"}}
	tasks := []launcher.Task{array, odd}
	for i := range 110 {
		tasks = append(tasks, laterJob(fmt.Sprintf("mail-%03d", i), "mail"))
	}
	require.NoError(t, l.Enqueue(t.Context(), tasks...))
	follow := func(page, pattern string) string {
		t.Helper()
		found := regexp.MustCompile(pattern).FindStringSubmatch(page)
		require.NotNil(t, found, pattern)
		return html.UnescapeString(found[1])
	}
	act := func(action, want string) {
		t.Helper()
		status, text := r.post("/ui/"+action, "")
		require.Contains(t, text, want, status)
	}
	const next, previous = `data-key="next" href="([^"]*)"`, `data-key="prev" href="([^"]*)"`

	t.Run("Pages", func(t *testing.T) {
		first := r.page("batch", http.StatusOK, "112 jobs", ">mail-109<", "110 scheduled")
		waiting := follow(first, `href="([^"]*)"><b>0</b><span>Waiting</span><small[^>]*>\+60 nested<`)
		r.page(waiting, http.StatusOK, "60 jobs", ">sweep_60<", "An array creates further members")
		second := r.page(follow(first, next), http.StatusOK, ">mail-059<")
		last := r.page(follow(second, next), http.StatusOK, ">mail-000<", "60 members: 60 waiting")
		require.NotContains(t, last, "sweep_1", "an array is one row")
		require.NotContains(t, last, "<i>")
		r.page(follow(last, previous), http.StatusOK, ">mail-059<")
		r.page(follow(last, `href="(batchjob[^"]*)">a%b`), http.StatusOK, "a%b?c=&lt;i&gt;", "Customer=Ann", "Run now")
		members := r.page("batchjob?id=sweep", http.StatusOK, "1 to 60", ">sweep_1<")
		r.page(follow(members, next), http.StatusOK, ">sweep_60<")
		r.page("batchjob?id=sweep_7", http.StatusOK, "Part of", ">sweep<")
	})

	t.Run("Filters", func(t *testing.T) {
		for query, want := range map[string]string{"q=MAI": "110 jobs", "q=Customer%3DAnn": "1 job<", "q=sweep_7": "The job with this ID",
			"name=trial": "1 job named", "name=trial&nested=true": "61 jobs", "state=Running": "1 job<", "since=1h": "112 jobs",
			"q=nothing": "Nothing matches", "name=nothing": "Nothing matches", "q=..": "Nothing matches", "cursor=x": "must be empty, or come from"} {
			r.page("batch?"+query, http.StatusOK, want)
		}
		for _, page := range []string{"batch?state=done", "batch?since=1y", "batchjob", "batchjob?id=.."} {
			r.page(page, http.StatusBadRequest, "allowed: ")
		}
		r.page("batchjob?id=nothing", http.StatusNotFound, "Jobs are forgotten")
		r.page("batch?framework=f-99", http.StatusNotFound)
	})

	t.Run("Actions", func(t *testing.T) {
		act("cancelall?q=nothing", "Cancelled 0 jobs")
		act("cancelall?name=nothing", "Cancelled 0 jobs")
		act("cancel?id=mail-007", "is being cancelled")
		page := r.page("batch?q=mail", http.StatusOK, "Cancel 109 unfinished")
		act(follow(page, `data-action="(cancelall[^"]*)"`), "Cancelled 109 jobs")
		r.page("batch?state=cancelled", http.StatusOK, "110 jobs")
		act("retry?id=mail-007", "is queued")
		page = r.page("batch?state=cancelled", http.StatusOK, "Retry 109 cancelled")
		act(follow(page, `data-action="(retryall[^"]*)"`), "Retried 109 jobs")
		untouched, err := l.Inspect(t.Context(), "sweep")
		require.NoError(t, err)
		require.Equal(t, job.Running, untouched.State)
	})

	// A launcher elsewhere is asked only when the reader picks it.
	t.Run("Unavailable", func(t *testing.T) {
		var asked atomic.Bool
		api := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			asked.Store(true)
			http.Error(w, "no instance leads", http.StatusGatewayTimeout)
		}))
		defer api.Close()
		other, err := launcher.New(launcher.Config{})
		require.NoError(t, err)
		cfg := c.Framework("elsewhere")
		cfg.WebURL, cfg.Labels, cfg.FailoverTimeout = api.URL, []resource.Label{{Key: launcherapi.Label, Value: "v1"}}, time.Hour
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		ended := make(chan error, 1)
		go func() { ended <- other.Run(ctx, cfg) }()
		tab := follow(r.page("batch", http.StatusOK, ">elsewhere<", "112 jobs"), `href="([^"]*)">elsewhere<`)
		require.False(t, asked.Load())
		r.page(tab, http.StatusOK, "Launcher elsewhere says: No instance leads", "may be taking over")
		stop()
		<-ended
		r.page(tab, http.StatusOK, "Launcher elsewhere is not connected", "Its jobs are stored")
		r.page(strings.Replace(tab, "batch?", "batchjob?id=x&", 1), http.StatusServiceUnavailable, "is taking over")
	})
}
