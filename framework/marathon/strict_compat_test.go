package marathon_test

import (
	"context"
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/marathon"
	"github.com/meros-project/meros/internal/api/marathonapi"
	"github.com/meros-project/meros/internal/testutil/testenv"
)

// openStrict starts a Marathon with StrictCompat, and an app that uses extensions.
func openStrict(t *testing.T) *site {
	t.Parallel()
	s := openAlone(t, "cpus:8;mem:4096;disk:1000;ports:[31000-31099]", nil, func(cfg *marathon.Config) { cfg.StrictCompat = true })
	status, _, body := s.call("POST", "/v2/apps", `{"id":"/ours","cmd":"serve","instances":0,"priority":3,"preempt":true,"leaseSeconds":60,
		"stopSignal":"SIGQUIT","gpuShare":true,"runner":"wasm","access":"cluster","preferences":[["disk","IS","ssd"]],
		"upgradeStrategy":{"rollbackAfterSeconds":300},"labels":{"source":"a","owner":"b"},
		"secrets":{"source":{"source":"store:a"},"mode":{"source":"store:b","onChange":"restart"}}}`)
	require.Equal(t, 201, status, body)
	return s
}

func TestStrictCompat_HidesTheReasonOfARefusal(t *testing.T) {
	s := openStrict(t)
	tooMany := "[" + strings.Repeat("{},", 20_000) + "{}]"

	_, _, answer := s.call("PUT", "/v2/apps?extensions=true", tooMany)
	require.Contains(t, answer, `"reason":"REASON_TOO_LARGE"`)
	_, _, answer = s.call("PUT", "/v2/apps", tooMany)
	require.NotContains(t, answer, "reason")
}

func TestStrictCompat_HidesAndKeepsExtensions(t *testing.T) {
	s := openStrict(t)
	request := func(want int, method, path, body string) string {
		t.Helper()
		status, _, answer := s.call(method, path, body)
		require.Equal(t, want, status, answer)
		return answer
	}
	const app = "/v2/apps/ours?force=true"
	request(200, "PUT", app, `{"cmd":"other"}`)
	require.Contains(t, request(422, "PUT", app, `{"upgradeStrategy":{}}`), "remove rollbackAfterSeconds from /ours")
	require.Contains(t, request(422, "PUT", app+"&partialUpdate=false", `{"cmd":"serve"}`), "remove gpuShare from /ours")
	plain, extended := request(200, "GET", app, ""), request(200, "GET", marathonapi.WithExtensions(app), "")
	for _, key := range []string{"tasksAvailable", "leaseSeconds", "rollbackAfterSeconds", "onChange"} {
		require.NotContains(t, plain, key)
		require.Contains(t, extended, key)
	}
	require.Contains(t, plain, `"labels":{"owner":"b","source":"a"}`)
	require.Contains(t, plain, `"mode":{"source":"store:b"}`)
	request(200, "PUT", app+"&extensions=true", `{"upgradeStrategy":{}}`)

	pod := request(201, "POST", "/v2/pods", `{"id":"/pod","priority":1,"containers":[{"name":"c","stopSignal":"SIGQUIT",
		"resources":{"cpus":1,"mem":32,"gpuShare":true},"endpoints":[{"name":"e","hostPort":0,"servicePort":10500}],"exec":{"command":{"shell":"serve"}}}]}`)
	require.NotRegexp(t, "priority|stopSignal|gpuShare|servicePort|versionAvailable", request(200, "GET", "/v2/pods/pod::status", ""))
	require.Contains(t, request(422, "PUT", "/v2/pods/pod?force=true", pod), "remove gpuShare from /pod")
}

func TestStrictCompat_MarathonPython(t *testing.T) {
	const python = "/usr/bin/python3" // the one that has Debian's packages
	testenv.Programs(t, python)
	testenv.Require(t, exec.Command(python, "-c", "import marathon").Run())
	s := openStrict(t)
	ctx, cancel := context.WithTimeout(t.Context(), 3*testenv.Timeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, python, "testdata/client.py", s.url)
	cmd.Env = []string{} // no proxy
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s", out)
}
