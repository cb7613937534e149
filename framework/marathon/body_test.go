package marathon_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/meros-project/meros/internal/testutil/testenv"
)

func TestBody_RefusedInLittleMemory(t *testing.T) {
	testenv.Integration(t) // slow
	s := openAlone(t, "cpus:1;mem:64", nil)
	list := "[" + strings.Repeat("{},", 600_000) + "{}]"
	nested := strings.Repeat(`{"id":"g","groups":[`, 30) + `{"id":0` + strings.Repeat(" ", 512<<10) + "}" + strings.Repeat("]}", 30)
	for _, c := range []struct{ method, path, body, want string }{
		{"POST", "/v2/apps", `{"id":"a","healthChecks":` + list + "}", "at most 20000"},
		{"PUT", "/v2/apps", list, "at most 20000"},
		{"POST", "/v2/pods", `{"id":"a","containers":` + list + "}", "at most 20000"},
		{"POST", "/v2/tasks/delete", `{"ids":` + list + "}", "at most 65536"},
		{"POST", "/v2/apps", `{"id":"a","user":"` + strings.Repeat("x", 200_000) + `"}`, "has 200000 bytes"},
		{"POST", "/v2/groups", nested, "must be a string"},
	} {
		assert.Less(t, testenv.AllocatedMiB(func() { s.expect(400, c.want, c.method, c.path, c.body) }), 24, c.path)
	}
}
