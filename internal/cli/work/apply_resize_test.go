package work

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/offer/resource"
)

// /db has 64 MiB of memory and a volume of 200 MiB, of which it uses 109. Its slave has 1,024 MiB of
// memory, of which others use 500.
func TestApply_RefusesAResizeThatCannotSucceed(t *testing.T) {
	t.Parallel()
	by := resource.Reservation{Type: resource.Dynamic, Role: "db", Labels: []resource.Label{{Key: "launcher.task", Value: "v"}}}
	held, err := resource.Must("cpus:1;mem:64").Reserve(by)
	require.NoError(t, err)
	disk, err := resource.Must("disk:200").Reserve(by)
	require.NoError(t, err)
	disk, err = disk.WithVolume(resource.Volume{ID: "v.0", ContainerPath: "data"})
	require.NoError(t, err)
	full, err := json.Marshal(resource.Must("cpus:1;mem:960;disk:800").Add(held).Add(disk))
	require.NoError(t, err)
	app := func(mem, size int) string {
		return fmt.Sprintf(`{"id":"/db","cmd":"x","role":"db","instances":1,"cpus":1,"mem":%d,"container":{"type":"MESOS",
			"volumes":[{"containerPath":"data","mode":"RW","persistent":{"size":%d}}]}}`, mem, size)
	}
	for name, c := range map[string]struct {
		mem, size int
		old, idle bool
		refusal   string
	}{
		"all that is free":       {mem: 524, size: 1000},
		"down to what is used":   {mem: 32, size: 109},
		"memory":                 {mem: 525, size: 200, refusal: "needs 461 more mem on slave host, which has its volumes and at most 460 free"},
		"disk":                   {mem: 64, size: 1001, refusal: "needs 801 more disk"},
		"stopped":                {mem: 9000, size: 200, idle: true},
		"below what is used":     {mem: 64, size: 108, refusal: "holds 109 MiB"},
		"size on an old slave":   {mem: 64, size: 300, old: true, refusal: "upgrade it"},
		"memory on an old slave": {mem: 128, size: 200, old: true},
	} {
		t.Run(name, func(t *testing.T) {
			state := map[bool]string{false: "in-use", true: "idle"}[c.idle]
			answers := map[string]string{
				"/slaves": `{"slaves":[{"id":"s-1","hostname":"host","state":"connected","pid":"slave@HOST","resources_full":` + string(full) +
					`,"resources":{"cpus":2,"mem":1024,"disk":1000},"used_resources":{"cpus":1,"mem":564,"disk":200}}]}`,
				"/service/marathon/ping":         `{}`,
				"/service/marathon/v2/plan/apps": `{"changes":[{"id":"/db","before":` + app(64, 200) + `,"after":` + app(c.mem, c.size) + `}]}`,
				"/service/marathon/v2/volumes":   `{"volumes":[{"id":"v","appId":"/db","role":"db","slaveId":"s-1","state":"` + state + `","paths":["data"],"sizes":[200]}]}`,
				"/service/marathon/v2/apps":      `{}`,
			}
			if !c.old {
				answers["/volumes"] = fmt.Sprintf(`{"volumes":[{"id":"v.0","role":"db","bytes":%d}]}`, 109<<20)
			}
			var applied atomic.Bool
			server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if r.Method == http.MethodPut {
					applied.Store(true)
				}
				if answers[r.URL.Path] == "" {
					w.WriteHeader(http.StatusNotFound)
				}
				fmt.Fprint(w, strings.ReplaceAll(answers[r.URL.Path], "HOST", r.Host))
			}))
			defer server.Close()
			var out strings.Builder
			cmd := newApply()
			cmd.SetArgs([]string{"-", "--detach", "--master", server.URL})
			cmd.SetIn(strings.NewReader(app(c.mem, c.size)))
			cmd.SetOut(&out)
			cmd.SetErr(&out)
			err := cmd.ExecuteContext(t.Context())
			require.Equal(t, c.refusal == "", applied.Load(), "%v: %s", err, &out)
			require.Equal(t, c.refusal == "", err == nil, "%v", err)
			require.Contains(t, out.String(), c.refusal)
			require.NotContains(t, out.String(), "warning")
		})
	}
}
