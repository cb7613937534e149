package marathonapi

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestSummary_OfUnreachableInstances(t *testing.T) {
	for want, states := range map[string][]string{
		"unreachable: 1 of 2 instances": {"TASK_RUNNING", "TASK_UNREACHABLE"},
		"unreachable: 2 of 2 instances": {"TASK_UNKNOWN", "TASK_UNREACHABLE", "TASK_UNREACHABLE"},
		"starting":                      {"TASK_RUNNING", "TASK_UNREACHABLE", "TASK_STAGING"},
		"running":                       {"TASK_RUNNING", "TASK_UNREACHABLE", "TASK_RUNNING"},
	} {
		app, pod := App{Instances: 2, TasksAvailable: 2, Version: "1"}, Pod{}
		pod.Spec.Scaling.Instances, pod.Spec.Version = 2, "1"
		for _, state := range states {
			app.Tasks = append(app.Tasks, Task{State: state})
			i := PodInstance{Status: map[bool]string{true: "STABLE", false: "STAGING"}[state == "TASK_RUNNING"]}
			require.NoError(t, json.Unmarshal([]byte(`{"containers":[{"status":"`+state+`"}]}`), &i))
			pod.Instances = append(pod.Instances, i)
		}
		for _, s := range []Status{app.status(), pod.status()} {
			require.Equal(t, want, s.Summary(), s.Kind)
		}
	}
}

func TestSummary_OfOldInstances(t *testing.T) {
	app := App{ID: "/web", Instances: 1, TasksAvailable: 1, Version: "1", Tasks: []Task{{State: "TASK_RUNNING", Outdated: true}}}
	s := app.status()
	require.Equal(t, "running, 1 on an old version (meros apps restart /web)", s.Summary())
	s.Deploying = true
	require.Equal(t, "deploying", s.Summary())
	s.TrialSecondsLeft = 70
	require.Equal(t, "deploying: on trial for about 70 s more", s.Summary())
	s.Waiting = []string{"no room"}
	require.Equal(t, "waiting: no room; on trial for about 70 s more", s.Summary())

	pod := Pod{Instances: []PodInstance{{Status: "STABLE", Outdated: true}}}
	pod.Spec.Scaling.Instances, pod.Spec.Version = 1, "1"
	s = pod.status()
	require.Equal(t, "running, 1 on an old version (apply its definition again)", s.Summary())
}
