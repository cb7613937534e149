package work

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/master/client"
	"github.com/meros-project/meros/offer"
)

func TestOnlyInstance(t *testing.T) {
	t.Parallel()
	instance := func(app, digit string, state offer.State) (task client.Task) {
		task.ID, task.State = offer.TaskID(app+"."+digit+"84fb46b-9fe3-4aff-8b5a-111c601e3d1a"), state
		return task
	}
	tasks := []client.Task{instance("shop_w", "1", offer.Failed), instance("shop_w", "2", offer.Running), instance("shop_w.old", "3", offer.Running),
		instance("web", "4", offer.Running), instance("web", "5", offer.Running)}
	for _, name := range []string{"/shop/w", "shop/w", "/Shop/W/"} {
		found, err := onlyInstance(name, tasks, client.ErrNotFound)
		require.NoError(t, err, name)
		require.Equal(t, tasks[1].ID, found.ID)
	}
	_, err := onlyInstance("/shop", tasks, client.ErrNotFound)
	require.ErrorIs(t, err, client.ErrNotFound)
	_, err = onlyInstance("/web", tasks, client.ErrNotFound)
	require.ErrorContains(t, err, string(tasks[3].ID))
	require.ErrorContains(t, err, string(tasks[4].ID))
}

// runWithAnswers runs a command against a master that has a fixed answer for each path.
func runWithAnswers(t *testing.T, cmd *cobra.Command, answers map[string]string, args ...string) string {
	master := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if answer, known := answers[r.URL.Path]; known {
			fmt.Fprint(w, answer)
		} else {
			http.NotFound(w, r)
		}
	}))
	defer master.Close()
	var out strings.Builder
	cmd.SetArgs(append(args, "--master", master.URL))
	cmd.SetOut(&out)
	cmd.SetErr(&out)
	require.NoError(t, cmd.ExecuteContext(t.Context()))
	return out.String()
}

func TestOnlyTask_AShortNameWinsOverAPrefix(t *testing.T) {
	t.Parallel()
	const rest = `.184fb46b-9fe3-4aff-8b5a-111c601e3d1a", "state": "TASK_RUNNING", "framework_id": "f-1"}`
	answers := map[string]string{
		"/tasks":                     `{"tasks": [{"id": "db2` + rest + `, {"id": "shop_db` + rest + `]}`,
		"/frameworks":                `{"frameworks": [{"id": "f-1", "name": "marathon", "connected": true}]}`,
		"/service/marathon/ping":     `{}`,
		"/service/marathon/v2/apps":  `{"apps": [{"id": "/db2"}, {"id": "/shop/db"}]}`,
		"/service/marathon/v2/pods/": `[]`,
	}
	for name, want := range map[string]string{"db": `^/shop/db$`, "db2": `^/db2$`, "shop_db.184fb46b": `^/shop/db$`, "app:db": `^/shop/db$`} {
		cmd := resolvingCommand("find TASK", "", func(r *resolver, args []string) error {
			task, err := r.onlyTask(args[0])
			r.cmd.Print(appOf(task))
			return err
		})
		require.Regexp(t, want, runWithAnswers(t, cmd, answers, name), name)
	}
}
