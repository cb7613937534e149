package marathon_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/testenv"
)

func TestResize_IsRefusedWithoutRoom(t *testing.T) {
	testenv.Integration(t) // slow
	s := openWith(t, "cpus:8;mem:1024;disk:1000;ports:[31000-31099]")
	database := func(mem, size int) string {
		return fmt.Sprintf(`{"id":"/data/db","role":"data","cmd":"serve","mem":%d,"upgradeStrategy":{"minimumHealthCapacity":0,"maximumOverCapacity":0,"minUptimeSeconds":0},
			"container":{"type":"MESOS","volumes":[{"containerPath":"data","mode":"RW","persistent":{"size":%d}}]}}`, mem, size)
	}
	deploy := func(id, body string) (version string) {
		t.Helper()
		status, header, answer := s.call("PUT", "/v2/apps"+id, body)
		require.Less(t, status, 300, answer)
		require.NotContains(t, fmt.Sprint(header["Warning"]), "not checked")
		s.until("/v2/deployments", "=[]")
		var started struct{ Version string }
		require.NoError(t, json.Unmarshal([]byte(answer), &started))
		return started.Version
	}
	large := deploy("/data/db", database(600, 200))
	deploy("/data/db", database(64, 200))
	deploy("/other", `{"cmd":"serve","mem":500,"upgradeStrategy":{"minUptimeSeconds":0}}`)
	running, volumes := s.until("/v2/apps/data/db/tasks", "TASK_RUNNING"), s.until("/v2/volumes", "in-use")

	for _, c := range []struct{ method, path, body, want string }{
		{"PUT", "/v2/apps/data/db", database(525, 200), "an instance of /data/db needs 461 more mem on slave 127.0.0.1, which has its volumes and at most 460 free"},
		{"PUT", "/v2/apps/data/db", database(64, 1001), "needs 801 more disk"},
		{"PATCH", "/v2/apps/data/db?force=true", `{"cpus":8}`, "needs 7 more cpus"},
		{"PUT", "/v2/apps/data/db", `{"version":"` + large + `"}`, "needs 536 more mem"},
		{"POST", "/v2/plan/apps", "[" + database(525, 200) + "]", "needs 461 more mem"},
	} {
		status, _, answer := s.call(c.method, c.path, c.body)
		require.Equal(t, 422, status, answer)
		require.Contains(t, answer, c.want)
	}
	s.until("/v2/deployments", "=[]")
	require.Equal(t, running, s.until("/v2/apps/data/db/tasks", "TASK_RUNNING"))

	deploy("/data/db", database(524, 1000)) // all that is free
	deploy("/data/db", `{"cpus":2,"portDefinitions":[{},{}]}`)
	require.Equal(t, strings.Replace(volumes, "[200]", "[1000]", 1), s.until("/v2/volumes", "in-use"), "it has the same volume")
	deploy("/data/db", `{"instances":0}`)
	deploy("/data/db", `{"mem":9000}`) // it stops nothing
}
