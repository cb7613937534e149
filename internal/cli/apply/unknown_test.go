package apply

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/marathon/spec"
	"github.com/meros-project/meros/master/client"
)

// planFile plans one definition, and returns the warnings that the user sees.
func planFile(t *testing.T, file string, server API) (warnings []string, err error) {
	_, err = Plan(t.Context(), strings.NewReader(file), []string{"-"}, Options{
		Connect: func(context.Context, string) (API, error) { return server, nil },
		Warn:    func(text string) { warnings = append(warnings, text) }})
	return warnings, err
}

// readsApps is a Marathon that only reads the app of a plan.
func readsApps(_ context.Context, _, _ string, in, out any) error {
	var r spec.Reader
	var refusal *spec.Error
	r.Within("/0", func() { _, refusal = r.App(spec.NewApp("/a"), "/", in.([]json.RawMessage)[0]) })
	if refusal != nil {
		body, _ := json.Marshal(refusal.In("/0"))
		return &client.Error{Status: refusal.Status, Body: body}
	}
	answer, _ := json.Marshal(fieldReport{r.Warnings, r.UnknownFields})
	return json.Unmarshal(answer, out)
}

// warnsOf is a server that refuses nothing.
func warnsOf(warnings ...string) API {
	return func(_ context.Context, _, path string, _, out any) error {
		if path == "/v1/scheduler/jobs" {
			return nil
		}
		answer, _ := json.Marshal(map[string]any{"warnings": warnings})
		return json.Unmarshal(answer, out)
	}
}

func TestPlan_RefusesUnknownFields(t *testing.T) {
	const app = "id: a\ncmd: x\n"
	var comments string
	for i := range 150 {
		comments += fmt.Sprintf("_%d: x\n", i)
	}
	for fields, want := range map[string]string{
		"container:\n  volume: []":             "-:4: app /a: container/volume: is not a known field; did you mean volumes?",
		"container:\n  volume: &v []":          "-:4: app /a: container/volume: is not a known field; did you mean volumes?",
		"acess: tenant":                        "-:3: app /a: acess: is not a known field; did you mean access?",
		"access: tenant\nacess: anyone":        "-:4: app /a: acess: is not a known field; did you mean access?",
		"memory: 64":                           "-:3: app /a: memory: is not a known field; did you mean mem?",
		"colour: red":                          "-:3: app /a: colour: is not a known field; remove it, or begin its name with x-",
		"base: &b {A: b}\nvariables: *b":       "-:4: app /a: variables: is not a known field",
		"secrets: {s: {source: s, reload: 1}}": "-:3: app /a: secrets/s/reload: is not a known field",
		comments + "colour: red":               "-:153: app /a: colour: is not a known field",
	} {
		_, err := planFile(t, app+fields, readsApps)
		var problems Problems
		if assert.ErrorAs(t, err, &problems, fields) && assert.Len(t, problems, 1) {
			assert.Contains(t, problems[0], want)
		}
	}
}

func TestPlan_AcceptsCommentsAndOriginalFields(t *testing.T) {
	for _, fields := range []string{"_cmd: x", "$schema: x", "X-Team: x", `"//": x`, `"// a/b: c": x`, `"#env": x`, "comment: x", "description: x",
		`"# ` + strings.Repeat("long ", 20) + `": x`, "defaults: &d {A: b}\nenv: *d", "environments: {all: [&d {A: b}]}",
		"fetch: [{uri: 'http://a/b', outputFile: c}]", "container: {docker: {image: a, type: DOCKER}}",
		"container: {type: MESOS, volumes: [{containerPath: d, mode: RW, persistent: {size: 1, maxSize: 2}}]}",
		"container: {docker: {image: a, parameters: [{key: log-driver, value: b}]}}",
	} {
		warnings, err := planFile(t, "id: a\ncmd: x\n"+fields, readsApps)
		assert.NoError(t, err, fields)
		assert.Len(t, warnings, 1, fields)
	}
}

// A server of the last release only warns, also of a near miss.
func TestPlan_JudgesWarnings(t *testing.T) {
	_, err := planFile(t, "id: a\nlabel: &l {}", warnsOf("/0/label: ignored: it is not a known field; did you mean labels?"))
	require.EqualError(t, err, "-:2: app /a: label: is not a known field; did you mean labels?")

	warnings, err := planFile(t, "name: j\nshedule: x\nfetch:\n- _a.b: x\n- y: &y 1\n  url: x", warnsOf("shedule: ignored: it is not a field of a job",
		"fetch[0]._a.b: ignored: it is not a field of a job", "fetch[1].y: ignored: it is not a field of a job",
		"fetch[1].url: ignored: it is not a field of a job"))
	require.Regexp(t, `^-:2: job j: shedule: is not a field of a job.*\n-:6: job j: fetch\[1\].url: [^\n]*$`, err.Error())
	require.Len(t, warnings, 2)
}

func TestPlan_KeepsTheHintForAnAnchor(t *testing.T) {
	warnings, err := planFile(t, "id: a\ncmd: x\nenvironment: &e {A: b}", readsApps)
	require.NoError(t, err)
	require.Equal(t, []string{"-:3: app /a: environment: warning: ignored: it is not a known field; did you mean env?"}, warnings)
}

func TestPlan_MatchesAnUnknownFieldWithOneWarning(t *testing.T) {
	const answer = `{"unknownFields": [{"path": "/leaseSeconds"}],
		"warnings": ["/leaseSeconds: ignored: it is not a known field", "/leaseSeconds: is not set in /g/x"]}`
	server := func(_ context.Context, _, _ string, _, out any) error { return json.Unmarshal([]byte(answer), out) }

	warnings, err := planFile(t, `{"id": "g", "leaseSeconds": 5, "apps": [{"id": "x"}]}`, server)
	assert.Equal(t, Problems{"-:1: group /g: leaseSeconds: is not a known field; remove it, or begin its name with x-"}, err)
	assert.Equal(t, []string{"-:1: group /g: leaseSeconds: warning: is not set in /g/x"}, warnings)
}
