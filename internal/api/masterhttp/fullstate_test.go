package masterhttp_test

import (
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/api/masterhttp"
)

// A finder is what service discovery makes of a cluster's state: the fields that it looks at, and how it takes them apart.
type finder struct {
	Leader string
	Slaves []struct {
		ID, Hostname string
		PID          process
	}
	Frameworks []struct {
		Name, Hostname string
		PID            *process
		Tasks          []struct {
			ID, Name, State string
			Slave           string `json:"slave_id"`
			Resources       struct{ Ports portRanges }
			Labels          []struct{ Key, Value string }
			Statuses        []struct {
				State     string
				Timestamp float64
				Container struct {
					Networks []struct {
						Addresses []struct {
							IP string `json:"ip_address"`
						} `json:"ip_addresses"`
					} `json:"network_infos"`
				} `json:"container_status"`
			}
		}
	}
}

type process struct{ Host, Port string }

func (p *process) UnmarshalText(b []byte) (err error) {
	name, address, found := strings.Cut(string(b), "@")
	if !found || name == "" {
		return fmt.Errorf("%q names no process", b)
	}
	p.Host, p.Port, err = net.SplitHostPort(address)
	return err
}

// portRanges are read as pairs, also where there is one port.
type portRanges []int

func (p *portRanges) UnmarshalText(b []byte) error {
	for pair := range strings.SplitSeq(strings.Trim(string(b), "[]"), ",") {
		var from, to int
		if _, err := fmt.Sscanf(strings.TrimSpace(pair), "%d-%d", &from, &to); err != nil {
			return fmt.Errorf("%q: %w", b, err)
		}
		for ; from <= to; from++ {
			*p = append(*p, from)
		}
	}
	return nil
}

func TestServiceDiscoveryFindsTasksInTheState(t *testing.T) {
	h := masterhttp.New(source(aView(t)))
	for _, path := range []string{"/state", "/master/state", "/master/state.json", "/state/"} {
		w := httptest.NewRecorder()
		h.ServeHTTP(w, httptest.NewRequest("GET", "http://m1:5050"+path, nil))
		require.Equal(t, http.StatusOK, w.Code, path)
		require.Equal(t, "application/json", w.Header().Get("Content-Type"))
		var got finder
		require.NoError(t, json.Unmarshal(w.Body.Bytes(), &got), "%s", w.Body)
		require.Equal(t, "master@10.0.0.1:5050", got.Leader)
		require.Len(t, got.Slaves, 1)
		require.Equal(t, process{"10.0.0.7", "5051"}, got.Slaves[0].PID)
		require.Len(t, got.Frameworks, 1)
		require.Equal(t, "fw", got.Frameworks[0].Name)
		require.Nil(t, got.Frameworks[0].PID, "it has no port of its own")
		require.Len(t, got.Frameworks[0].Tasks, 1)
		task := got.Frameworks[0].Tasks[0]
		require.Equal(t, "one", task.Name)
		require.Equal(t, "TASK_RUNNING", task.State)
		require.Equal(t, got.Slaves[0].ID, task.Slave)
		require.Equal(t, portRanges{31003}, task.Resources.Ports)
		require.Equal(t, "v", task.Labels[0].Value)
		require.Equal(t, "TASK_RUNNING", task.Statuses[0].State)
		require.Positive(t, task.Statuses[0].Timestamp)
		require.Equal(t, "10.0.0.7", task.Statuses[0].Container.Networks[0].Addresses[0].IP)
	}
}

func TestTheStateHasWhatDashboardsShow(t *testing.T) {
	h := masterhttp.New(source(aView(t)))
	_, _, out := get(t, h, "GET", "/state", "")
	require.Equal(t, "c", out["cluster"])
	require.Equal(t, 1893456001.0, out["elected_time"])
	require.Equal(t, 1.0, out["activated_slaves"])
	require.Equal(t, map[string]any{"id": "m:5050", "pid": "master@10.0.0.1:5050", "hostname": "10.0.0.1", "port": 5050.0}, out["leader_info"])
	slave := out["slaves"].([]any)[0].(map[string]any)
	require.Equal(t, 1.5, slave["used_resources"].(map[string]any)["cpus"])
	require.Equal(t, 4.0, slave["unreserved_resources"].(map[string]any)["cpus"])
	require.Equal(t, map[string]any{"ops": map[string]any{"cpus": 1.0, "mem": 0.0, "disk": 0.0, "gpus": 0.0}}, slave["reserved_resources"])
	framework := out["frameworks"].([]any)[0].(map[string]any)
	require.Equal(t, 1.5, framework["used_resources"].(map[string]any)["cpus"])
	require.Equal(t, []any{"MULTI_ROLE", "PARTITION_AWARE"}, framework["capabilities"])
	for _, list := range []string{"unreachable_tasks", "completed_tasks", "executors", "offers"} {
		require.Equal(t, []any{}, framework[list], list)
	}
	for _, list := range []string{"recovered_slaves", "completed_frameworks", "orphan_tasks", "unregistered_frameworks"} {
		require.Equal(t, []any{}, out[list], list)
	}
}

func TestTheSummaryCountsTasks(t *testing.T) {
	_, _, out := get(t, masterhttp.New(source(aView(t))), "GET", "/master/state-summary", "")
	slave, framework := out["slaves"].([]any)[0].(map[string]any), out["frameworks"].([]any)[0].(map[string]any)
	for _, of := range []map[string]any{slave, framework} {
		require.Equal(t, 1.0, of["TASK_RUNNING"])
		require.Equal(t, 0.0, of["TASK_FAILED"])
	}
	require.Equal(t, []any{framework["id"]}, slave["framework_ids"])
	require.Equal(t, []any{slave["id"]}, framework["slave_ids"])
}

func TestAnyMasterKnowsTheLeader(t *testing.T) {
	for _, path := range []string{"/redirect", "/master/redirect"} {
		code, header, _ := get(t, masterhttp.New(source(aView(t))), "GET", path, "")
		require.Equal(t, http.StatusTemporaryRedirect, code)
		require.Equal(t, "http://10.0.0.1:5050/", header.Get("Location"))
		code, header, _ = get(t, masterhttp.New(source(nil)), "GET", path, "")
		require.Equal(t, http.StatusTemporaryRedirect, code)
		require.Equal(t, "http://m2:5050/", header.Get("Location"))
	}
	code, header, _ := get(t, masterhttp.New(source(nil)), "GET", "/master/state", "")
	require.Equal(t, http.StatusTemporaryRedirect, code)
	require.Equal(t, "http://m2:5050/state", header.Get("Location"))
}
