package spec_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/marathon/spec"
)

func TestReadApp_QuotedNumbers(t *testing.T) {
	plain, err := spec.ReadApp(spec.NewApp("/a"), "/", []byte(`{"id":"a","cmd":"1","cpus":0.5,"instances":2,"ports":[80],"requirePorts":true,"backoffFactor":2}`))
	require.Nil(t, err)
	quoted, err := spec.ReadApp(spec.NewApp("/a"), "/", []byte(`{"id":"a","cmd":"1","cpus":"0.5","instances":"2","ports":["80"],"requirePorts":"True","backoffFactor":"2"}`))
	require.Nil(t, err)
	require.Equal(t, plain, quoted)
	for _, bad := range []string{`"half"`, `""`, `"null"`, `"-1"`} {
		_, err = spec.ReadApp(spec.NewApp("/a"), "/", []byte(`{"id":"a","cmd":"1","cpus":`+bad+`}`))
		require.NotNil(t, err, bad)
	}
}

func TestReadPod_OriginalSettings(t *testing.T) {
	pod := func(endpoint string) []byte {
		return []byte(`{"id":"p","executorResources":{"cpus":0.1},"containers":[{"name":"web","exec":{"command":{"shell":"true"}},"endpoints":[` + endpoint + `]}]}`)
	}
	r := spec.Reader{Strict: true}
	a, err := r.Pod("", pod(`{"name":"web","protocol":["http"]}`))
	require.Nil(t, err)
	require.Equal(t, "tcp", a.Pod.Parts()[0].Served()[0].Protocol)
	require.Equal(t, []string{"http"}, a.Pod.Containers[0].Endpoints[0].Protocol)
	require.Len(t, r.Warnings, 1)
	require.Contains(t, r.Warnings[0], "/executorResources: ignored")

	_, err = r.Pod("", pod(`{"name":"web","hostPort":70000}`))
	require.Equal(t, "/containers/0/endpoints/0/hostPort", err.Details[0].Path)
}
