package node_test

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/controller"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/framework/task"
	"github.com/meros-project/meros/internal/api/kindapi"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// The archives local and awaiting in testdata/v9 were written like that of TestStoredWorkflows, by the
// library of release 9:
//
//	go test . -run StoredLocalSteps -write-fixture local.tar.gz
//	go test . -run StoredAwaitingObject -write-fixture awaiting.tar.gz

// stampCard is a local step. Its result shows which build ran it, and under which ID.
var stampCard = task.Func("stamp-card", func(ctx context.Context, _ int) (string, error) {
	if earlierBuild {
		return "old " + task.ID(ctx), nil
	}
	return "new " + task.ID(ctx), nil
}).With(task.Options{Warm: true, Local: true})

// fillCard waits for a signal before the last of its three local steps.
var fillCard = task.Workflow("fill-card", func(ctx context.Context, _ string) ([]string, error) {
	var stamps []string
	for i := range 3 {
		if i == 2 {
			if _, err := task.WaitSignal[bool](ctx, "visit", "returned", 0); err != nil {
				return nil, err
			}
		}
		stamp, err := stampCard.Start(ctx, fmt.Sprint("stamp", i), i).Wait()
		if err != nil {
			return nil, err
		}
		stamps = append(stamps, stamp)
	}
	return stamps, nil
}).With(task.Options{Warm: true})

// Not parallel: the node takes the default port.
func TestStoredLocalSteps(t *testing.T) {
	dir := testenv.WorkDir(t)
	if *writeFixture != "" {
		n := startStoredNode(t, storedConfig(dir))
		defer n.node.Leave() // or its warm worker would outlive the test
		require.NoError(t, fillCard.Submit(n.ctx, n.jobs, "card", ""))
		var waiting job.Job
		testenv.Eventually(t, "the workflow waits for its signal", func() bool {
			waiting, _ = n.jobs.Inspect(n.ctx, "card")
			return strings.Contains(waiting.Why, "returned")
		})
		require.Equal(t, 1, waiting.Attempts, "a scheduled step would have suspended it")
		archiveRunningNode(t, dir, *writeFixture)
		return
	}
	unpackFixture(t, "v9/local", dir)
	n := startStoredNode(t, storedConfig(dir))
	defer n.node.Leave() // or its warm worker would outlive the test

	require.NoError(t, n.jobs.SendSignal(n.ctx, "card", job.Signal{Name: "returned", Payload: []byte("true")}))
	stamps, err := fillCard.Wait(n.ctx, n.jobs, "card")
	require.NoError(t, err)
	require.Equal(t, []string{"old card:stamp0", "old card:stamp1", "new card:stamp2"}, stamps)
}

// reconcileGuestBook runs one task with a volume.
func reconcileGuestBook(_ *greeting, p *controller.Pass) error {
	if _, exists := p.Task("write"); !exists {
		p.Start("write", "", launcher.Task{
			Task:    offer.Task{Resources: resource.Must("cpus:0.1;mem:32"), Command: offer.NewCommand("true")},
			Volumes: []launcher.Volume{{Path: "data", Size: resource.Units(8)}},
		})
	}
	return nil
}

// askAboutDoor sends a request about the object "door" until it succeeds, and decodes the answer.
func askAboutDoor[Answer any](n *storedNode, method, suffix, body string) (answer Answer) {
	url := "http://localhost/service/greeting/v1/objects/door" + suffix
	testenv.Eventually(n.t, method+" "+url, func() bool {
		request := httptest.NewRequestWithContext(n.ctx, method, url, strings.NewReader(body))
		request.Header.Set("Content-Type", "application/json")
		response := httptest.NewRecorder()
		n.node.Handler().ServeHTTP(response, request)
		return response.Code < 300 && json.Unmarshal(response.Body.Bytes(), &answer) == nil
	})
	return answer
}

// Not parallel: the node takes the default port.
func TestStoredAwaitingObject(t *testing.T) {
	dir := testenv.WorkDir(t)
	if *writeFixture == "" {
		unpackFixture(t, "v9/awaiting", dir)
	}
	n := startStoredNodeWith(t, storedConfig(dir), reconcileGuestBook)
	door := func() kindapi.Object { return askAboutDoor[kindapi.Object](n, http.MethodGet, "", "") }
	if *writeFixture != "" {
		askAboutDoor[kindapi.Applied](n, http.MethodPut, "?await_data=true", `{"spec":{"Text":"hello"}}`)
		testenv.Eventually(t, "the empty volume exists", func() bool {
			made, _ := filepath.Glob(filepath.Join(dir, "slave/volumes/roles/greeting/*"))
			return len(made) > 0 && len(door().Volumes) == 1
		})
		archiveRunningNode(t, dir, *writeFixture)
		return
	}

	waiting := door()
	require.Len(t, waiting.Empty, 1)
	require.Equal(t, kindapi.Waiting, waiting.Tasks[0].State)

	// These are the requests of meros volumes recover.
	hold := func(body string) (stopped bool) {
		path := "/hold/" + strings.TrimSuffix(waiting.Empty[0], ".0")
		return askAboutDoor[struct{ Stopped bool }](n, http.MethodPost, path, body).Stopped
	}
	testenv.Eventually(t, "the volume is held", func() bool { return hold(`{"token":"t"}`) })
	hold(`{"token":"t","filled":[0]}`)
	hold(`{"token":"t","release":true}`)
	testenv.Eventually(t, "the task has run on its volume", func() bool { return door().Finished == 1 })
}
