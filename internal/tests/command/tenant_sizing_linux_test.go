//go:build integration

package command

import (
	"encoding/json"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/api/top"
	"github.com/meros-project/meros/internal/testutil/testenv"
)

// Scripts read the use of a tenant's work by the names that it gave, and undo a tenant's removal.
func TestTenants_Scripts(t *testing.T) {
	t.Parallel()
	testenv.Root(t)
	l := startTenantLife(t)
	l.peakOfEndedJob()
	l.topByName()
	l.refusedRemoval()
	l.removalUndone()
}

func (l *tenantLife) peakOfEndedJob() {
	l.a.must(strings.Fields("submit --name fit --wait --cpus 0.5 --mem 64 -- dd if=/dev/zero of=/dev/null bs=8M count=1")...)
	testenv.Eventually(l.t, "the job's peak", func() bool {
		var status struct {
			Name string
			Peak int `json:"peak_memory_bytes"`
		}
		l.a.decode(&status, "status", "fit")
		return status.Name == "team-a-fit" && status.Peak >= 8<<20
	})
	l.a.fails("has no running task; see meros status fit", "top", "fit")
}

func (l *tenantLife) topByName() {
	t, a := l.t, l.a
	a.must("apply", writeTempFile(t, `[{"id": "/team-a/web", "cpus": 0.1, "mem": 32, "cmd": "exec sleep 600"},
		{"name": "team-a-night", "command": "exec sleep 600", "schedule": "R/2100-01-01T00:00:00Z/P1D", "mem": 32, "disk": 1}]`))
	a.must("jobs", "run", "team-a-night")
	array := a.must(strings.Fields("submit --name sweep --array 1-3 --cpus 0.1 --mem 32 -- sleep 600")...)
	gang := a.must(strings.Fields("submit --count 2 --cpus 0.1 --mem 32 -- sleep 600")...)
	rows := func(args string) int {
		var result top.Result
		a.decode(&result, strings.Fields("top --timeout 5m --sort mem "+args)...)
		return len(result.Rows)
	}
	testenv.Eventually(t, "all tasks run", func() bool { return rows("") == 7 })
	for args, want := range map[string]int{"sweep": 3, array: 3, gang: 2, "apps batch:sweep": 1, "app:web": 1,
		"team-a-night": 1, "job:team-a-night": 1, "--framework marathon": 1, "--framework meros-batch": 5, "list": 7} {
		assert.Equal(t, want, rows(args), args)
	}
	l.b.fails("no running task or app matches", "top", strings.TrimSpace(array))
	assert.Contains(t, a.must("__complete", "top", "ro"), "roles\n")
	a.must("kill", "--wait", "sweep", strings.TrimSpace(gang), "team-a-night")
	a.must("apps", "delete", "/team-a/web")
}

func (l *tenantLife) refusedRemoval() {
	out, err := l.admin.try("tenant", "remove", "team-a", "--json")
	require.ErrorContains(l.t, err, "nothing was changed")
	var refusal struct {
		Remaining map[string]struct{ Names []string }
	}
	require.NoError(l.t, json.Unmarshal([]byte(out), &refusal))
	assert.Equal(l.t, []string{"team-a-night"}, refusal.Remaining["job"].Names)
	assert.Len(l.t, refusal.Remaining["batch"].Names, 3)
}

func (l *tenantLife) removalUndone() {
	t, admin := l.t, l.admin
	admin.must(strings.Fields("tenant add lab --user daemon --principal ann --guarantee cpus:0.5 --limit cpus:1")...)
	assert.Regexp(t, `lab +cpus:0.5 +cpus:1\n`, admin.must("quota"))
	before := admin.must("tenant", "list")
	line := regexp.MustCompile(`meros tenant add .*`).FindString(admin.notices("tenant", "remove", "lab"))
	require.NotEmpty(t, line)
	admin.must(splitWords(t, line)[1:]...)
	assert.Equal(t, before, admin.must("tenant", "list"))

	admin.fails("name the ROLE", "quota", "--limit", "cpus:1")
	admin.fails("there is no role named list", "quota", "list")
}
