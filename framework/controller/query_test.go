package controller

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/clustertest"
	"github.com/meros-project/meros/framework/controller/internal/controllercore"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/internal/api/kindapi"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

func TestTasks_ListsAll(t *testing.T) {
	var keys []string
	for i := range 1200 {
		keys = append(keys, fmt.Sprint("k", i))
	}
	tooLarge := offer.Task{Resources: resource.Must("cpus:1000;mem:32"), Command: &offer.Command{Shell: true, Value: "true"}}
	l := startLive(t, Kind[script, tally]{Name: "script", Reconcile: func(o *scripted, p *Pass) error {
		for _, key := range o.Spec.Keys {
			p.Start(key, "", launcher.Task{Task: tooLarge})
		}
		return nil
	}}, clustertest.Config{})
	c := l.of[0]
	_, err := c.Tasks(l.ctx, "a")
	require.ErrorIs(t, err, ErrNotFound)
	_, err = c.Apply(l.ctx, "a", script{Keys: keys})
	require.NoError(t, err)
	testenv.Eventually(t, "all have a record", func() bool {
		reply, _ := c.request(l.ctx, controllercore.Request{Verb: controllercore.Get, Name: "a"})
		return reply.Object.TaskCount == len(keys)
	})

	tasks, err := c.Tasks(l.ctx, "a")
	require.NoError(t, err)
	var listed []string
	for _, task := range tasks {
		listed = append(listed, task.Key)
	}
	require.Equal(t, len(keys), len(listed))
	require.Equal(t, keys, listed)
}

// A scriptedLeader answers each request with its next reply.
type scriptedLeader []controllercore.Reply

func (l *scriptedLeader) send(_ controllercore.Request, replies chan<- controllercore.Reply) (forget func()) {
	replies <- (*l)[0]
	*l = (*l)[1:]
	return func() {}
}

func pageOf(count int, tasks ...kindapi.Task) (reply controllercore.Reply) {
	reply.Object = kindapi.Object{TaskCount: count, Tasks: tasks}
	return reply
}

// A leader that knows no pages answers with the whole object's count, and the first tasks.
func TestTasks_RefusesAPart(t *testing.T) {
	c := leaderClient{instance: &scriptedLeader{pageOf(1, kindapi.Task{}), pageOf(2, kindapi.Task{})}, started: true}
	tasks, err := c.tasks(t.Context(), "a")
	require.NoError(t, err)
	require.Len(t, tasks, 1)

	_, err = c.tasks(t.Context(), "a")
	require.ErrorContains(t, err, "1 of 2 tasks")
}

func TestTasks_ListsARestartedKeyOnce(t *testing.T) {
	first := pageOf(2, kindapi.Task{Key: "a", ID: "old"}, kindapi.Task{Key: "b"})
	first.NextTasks = new(int64(3))
	c := leaderClient{instance: &scriptedLeader{first, pageOf(1, kindapi.Task{Key: "a", ID: "new"})}, started: true}

	tasks, err := c.tasks(t.Context(), "a")
	require.NoError(t, err)
	require.Equal(t, []TaskSummary{{Key: "b"}, {Key: "a", ID: "new"}}, tasks)
}
