package console_test

import (
	"context"
	"html"
	"net/http"
	"regexp"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/framework/clustertest"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/framework/store"
)

// The links open a page whether or not the launcher serves its API.
func TestProblems_LinksOfPauses(t *testing.T) {
	t.Parallel()
	var served *launcher.Launcher
	c := clustertest.Start(t, clustertest.Config{Setup: func(_ int, n *meros.Node) { served = registerJobs(t, n) }})
	plain, err := launcher.New(launcher.Config{Store: store.InCluster()})
	require.NoError(t, err)
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- plain.Run(ctx, c.Framework("plain")) }()
	defer func() {
		stop()
		<-ended
	}()
	for name, l := range map[string]*launcher.Launcher{"served": served, "plain": plain} {
		require.NoError(t, l.PauseName(ctx, name))
		require.NoError(t, l.SetPeriodic(ctx, job.Periodic{Name: name, Every: time.Hour, Task: launcher.Task{Task: laterJob("", "report").Task}}))
		require.NoError(t, l.PausePeriodic(ctx, name))
	}
	r := newReader(t, c, 0)
	page := r.page("", http.StatusOK, "served is paused", "plain is paused", "served has a paused", "plain has a paused")
	links := regexp.MustCompile(`href="([^"]*)">Job `).FindAllStringSubmatch(page, -1)
	require.Len(t, links, 4)
	for _, link := range links {
		r.page(html.UnescapeString(link[1]), http.StatusOK)
	}
}
