package core

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestCheckServices_OnlyWarnsByDefault(t *testing.T) {
	w := newWorld(t, Config{Seed: 1})
	w.begin()
	w.request(Request{Do: Create, Body: []byte(`{"id":"a","cmd":"serve","portDefinitions":[{"port":80}]}`)})
	r := Request{Do: Create, Strict: true, DryRun: true, Body: []byte(`{"id":"c..d","cmd":"serve","portDefinitions":[{"port":80}]}`)}
	effects := w.c.Step(w.now, Asked{99, r}, nil)
	require.Len(t, effects, 1)
	answer := effects[0].(Answer)
	require.Nil(t, answer.Err)
	require.Len(t, answer.Result.Warnings, 2)
	require.Contains(t, answer.Result.Warnings[0], "not a valid DNS label")
	require.Contains(t, answer.Result.Warnings[1], "/portDefinitions/0/port: is 80 for /c..d")

	r.DryRun = false
	require.Contains(t, w.request(r), "launch ")
}
