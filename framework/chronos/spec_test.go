package chronos

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/chronos/internal/chronoscore"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// checkRun only parses, so no request can reach this address.
func TestCheckRunRefusesMetadataServices(t *testing.T) {
	const url = "http://169.254.169.254/latest/meta-data"
	for field, j := range map[string]Job{"command": {Command: url}, "fetch[0].uri": {Command: "true", Fetch: []Fetch{{URI: url}}}} {
		j.CPUs, j.Mem, j.Disk = 1, 1, 1
		err := checkRun(&j)
		require.NotNil(t, err)
		require.Equal(t, []any{422, field}, []any{err.Status, err.Field})
		require.Contains(t, err.Message, "metadata")
	}
}

func decode(t *testing.T, body string) (Job, []string) {
	var d decoder
	j, err := d.job([]byte(body))
	require.Nil(t, err, body)
	return j, d.warnings
}

func TestDecoderOrdinaryForms(t *testing.T) {
	want, warnings := decode(t, `{"name":"1","retries":2,"cpus":0.5,"shell":false,"arguments":["1.50","true"],"constraints":[["rack","EQUALS","7"]],"fetch":[{"uri":"a","extract":true}]}`)
	require.Empty(t, warnings)
	got, warnings := decode(t, "\uFEFF"+`{"name":1,"retries":"2.0","cpus":5e-1,"shell":"False","arguments":[1.50,true],"constraints":[["rack","EQUALS",7]],"fetch":[{"uri":"a","x":1}],"owner":null}`+"\r\n")
	require.Equal(t, want, got)
	require.Equal(t, []string{"fetch[0].x: ignored: it is not a field of a job"}, warnings)
}

func TestTaskCommand(t *testing.T) {
	const docker, mesos = `,"container":{"image":"x"}`, `,"container":{"type":"MESOS","image":"x"}`
	for body, want := range map[string]offer.Command{
		`"command":"/bin/echo","shell":false,"arguments":["echo","hi"]`:      {Value: "/bin/echo", Arguments: []string{"echo", "hi"}},
		`"command":"/bin/echo","shell":false,"arguments":["/bin/echo","hi"]`: {Value: "/bin/echo", Arguments: []string{"/bin/echo", "hi"}},
		`"command":"echo","shell":false,"arguments":["hi"]`:                  {Value: "echo", Arguments: []string{"echo", "hi"}},
		`"command":"echo hi"` + docker:                                       {Value: "echo hi", Shell: true},
		`"shell":false` + docker:                                             {},
		`"arguments":["-v"]` + docker:                                        {Arguments: []string{"-v"}},
		`"command":"migrate","shell":false,"arguments":["-v"]` + docker:      {Arguments: []string{"migrate", "-v"}},
		`"command":"ls","shell":false,"arguments":["ls","-l"]` + mesos:       {Value: "ls", Arguments: []string{"ls", "-l"}},
	} {
		j, _ := decode(t, `{"name":"a","cpus":1,"mem":1,"disk":1,`+body+`}`)
		require.Nil(t, checkRun(&j), body)
		got := command(&j, chronoscore.Run{})
		got.Environment = nil
		require.Equal(t, want, *got, body)
	}
}

func TestTaskContainer(t *testing.T) {
	j, warnings := decode(t, `{"name":"a","cpus":1,"mem":1,"disk":1,"environmentVariables":[{"name":"A","value":"job"}],"container":{"image":"x","network":"bridge","forcePullImage":true,
		"parameters":[{"key":"label","value":"a=b"},{"key":"env","value":"A=docker"},{"key":"user","value":7},{"key":"log-opt","value":"tag=a"}]}}`)
	require.Equal(t, []string{"container.parameters[3]: ignored: it sets log-opt, but a task's output goes to its sandbox"}, warnings)
	require.Nil(t, checkRun(&j))
	got, err := task(&j, chronoscore.Run{})
	require.Nil(t, err)
	require.Equal(t, []any{offer.NetworkBridge, offer.PullAlways, "7"}, []any{got.Task.Network, got.Task.Image.Pull, got.Task.Command.User})
	require.Equal(t, []resource.Label{{Key: "a", Value: "b"}}, got.Task.Labels)
	require.Contains(t, got.Task.Command.Environment, offer.Variable{Name: "A", Value: "docker"})
	require.NotContains(t, got.Task.Command.Environment, offer.Variable{Name: "A", Value: "job"})
}

// These stand for jobs that a more lenient release has accepted.
func TestLoadedKeepsJobsThatWouldBeRefused(t *testing.T) {
	c, err := New(Config{Store: store.Memory()})
	require.NoError(t, err)
	ev, err := c.loaded([]store.Entry{
		{Key: "j/a", Value: []byte(`{"name":"a","retries":5000,"epsilon":"P400D","schedule":"R/2030-01-01T00:00:00Z/PT0.5S"}`)},
		{Key: "j/b", Value: []byte(`{"name":"b","epsilon":"PT1S","schedule":"@daily","scheduleTimeZone":"Gone/Away"}`)}}, nil, nil, nil)
	require.NoError(t, err)
	a, b := ev.Jobs[0].Job, ev.Jobs[1].Job
	require.Equal(t, []any{int32(5000), 400 * 24 * time.Hour, time.Second / 2}, []any{a.Retries, a.Epsilon, a.Schedule.Period.Time})
	require.Equal(t, "b", b.Name)
	require.Nil(t, b.Schedule)
}

func TestCheck_ManyURIsAreCheap(t *testing.T) {
	c, err := New(Config{Store: store.Memory()})
	require.NoError(t, err)
	j := Job{Name: "a", Command: "true", URIs: slices.Repeat([]string{"/a"}, 5000)}
	allocated := testenv.AllocatedMiB(func() {
		_, refusal := c.check(j, time.Unix(1e9, 0))
		require.NotNil(t, refusal)
	})
	require.Less(t, allocated, 20)
}

// An accepted job is stored so that it loads again.
func FuzzDecoder(f *testing.F) {
	f.Add([]byte(`{"name":"a","command":"x","retries":"1","schedule":"R2/2031-03-09T02:30/P1D","scheduleTimeZone":"GMT+8","container":{"image":"x","parameters":[{"key":"env","value":"A=1"}]}}`))
	c, err := New(Config{Store: store.Memory()})
	require.NoError(f, err)
	f.Fuzz(func(t *testing.T, body []byte) {
		j, bad := new(decoder).job(body)
		if bad != nil {
			return
		}
		if def, bad := c.check(j, time.Unix(1e9, 0)); bad == nil {
			_, err := c.loaded([]store.Entry{{Key: jobKeys + j.Name, Value: def.Spec}}, nil, nil, nil)
			require.NoError(t, err)
		}
	})
}
