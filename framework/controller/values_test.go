package controller

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/controller/internal/controllercore"
)

func TestKind_RefusesAStatusThatWouldBeLost(t *testing.T) {
	type progress struct{ done bool }
	kind := Kind[struct{}, progress]{Reconcile: func(o *Object[struct{}, progress], _ *Pass) error {
		o.Status.done = true
		return nil
	}}
	spec, status, err := kind.admit(nil, json.RawMessage(`{}`))
	require.NoError(t, err)
	var in controllercore.Input
	in.Spec, in.Status = spec, status
	require.Contains(t, kind.pass(in).Err, "controller.progress has no exported fields")
}

func TestKind_KeepsLargeIntegers(t *testing.T) {
	const text = `{"account":9007199254740993}`
	kind := Kind[map[string]any, any]{Reconcile: func(o *Object[map[string]any, any], _ *Pass) error {
		o.Status = o.Spec
		return nil
	}}
	spec, status, err := kind.admit(nil, json.RawMessage(text))
	require.NoError(t, err)
	require.Equal(t, text, string(spec))
	var in controllercore.Input
	in.Spec, in.Status = spec, status
	require.Equal(t, text, string(kind.pass(in).Status))
}
