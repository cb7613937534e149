package controller

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

type stamped struct {
	time.Time
	Step int
}

func newWithTypes[S, T any]() error {
	_, err := New(Kind[S, T]{Name: "k", Reconcile: func(*Object[S, T], *Pass) error { return nil }}, Config{})
	return err
}

func TestNew_RefusesTypesThatLoseAField(t *testing.T) {
	require.NoError(t, newWithTypes[outer, struct{ time.Time }]())
	require.ErrorContains(t, newWithTypes[stamped, int](), `the Spec of Kind "k": JSON would lose the field Step`)
	require.ErrorContains(t, newWithTypes[int, map[string][]*stamped](), `the Status of Kind "k": JSON would lose the field Step`)
}

func TestEncode_RefusesALostFieldOnlyInARequest(t *testing.T) {
	hidden := struct{ Any any }{stamped{Step: 1}}
	_, err := encodeRequested("spec", hidden)
	require.ErrorContains(t, err, "spec: JSON would lose the field Step")
	_, err = encode("status", hidden)
	require.NoError(t, err)
}
