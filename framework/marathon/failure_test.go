package marathon_test

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/frameworktest"
	"github.com/meros-project/meros/framework/marathon"
	"github.com/meros-project/meros/offer"
)

// A failure names the task whose log explains it, and not an earlier attempt or another container.
func TestFailure_NamesTheTaskThatFailed(t *testing.T) {
	const (
		app = `{"id":"/db","cmd":%q,"container":{"type":"MESOS","volumes":[{"containerPath":"data","mode":"RW","persistent":{"size":16}}]}}`
		pod = `{"id":"/db","containers":[{"name":"side","exec":{"command":{"shell":"help"}}},{"name":"main","exec":{"command":{"shell":%q}}}]}`

		podWithVolume = `{"id":"/db","volumes":[{"name":"data","persistent":{"size":16}}],"containers":[
			{"name":"side","exec":{"command":{"shell":"help"}},"volumeMounts":[{"name":"data","mountPath":"data"}]},
			{"name":"main","exec":{"command":{"shell":%q}}}]}`
	)
	crashes := func(r *rand.Rand, task *offer.Task) (time.Duration, offer.Exit) {
		if task.Command.Value == "crash" {
			return time.Second, offer.Exit{Code: 1}
		}
		return forever(r, task)
	}
	for name, definition := range map[string]string{"AppWithVolume": app, "Pod": pod, "PodWithVolume": podWithVolume} {
		t.Run(name, func(t *testing.T) {
			s := serve(t, frameworktest.Config{Seed: 1, Masters: 1, Slaves: 1, Faults: frameworktest.Calm, Runs: crashes})
			verb := marathon.PutPod
			if definition == app {
				verb = marathon.Put
			}
			for _, cmd := range []string{"serve", "crash"} {
				_, err := s.ask(marathon.Request{Do: verb, ID: "/db", Body: fmt.Appendf(nil, definition, cmd)})
				require.NoError(t, err)
				s.c.Run(time.Minute)
			}

			var named string
			if verb == marathon.PutPod {
				w := httptest.NewRecorder()
				s.m.Handler().ServeHTTP(w, httptest.NewRequest("GET", "/v2/pods/db::status", nil))
				var p struct {
					TerminationHistory []struct{ InstanceID, TaskID string }
				}
				require.NoError(t, json.Unmarshal(w.Body.Bytes(), &p), "%s", w.Body)
				end := p.TerminationHistory[0]
				named = end.TaskID
				require.True(t, strings.HasPrefix(named, end.InstanceID+".main"), "%+v", end)
			} else {
				a, _ := s.m.App("/db")
				named = a.LastTaskFailure.TaskID
			}
			commands := map[string]string{}
			for _, p := range s.f.Processes() {
				commands[string(p.Task.ID)] = p.Task.Command.Value
			}
			require.Equal(t, "crash", commands[named], named)
		})
	}
}
