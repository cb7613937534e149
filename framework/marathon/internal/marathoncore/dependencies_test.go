package marathoncore

import (
	"testing"

	"github.com/stretchr/testify/require"

	marathontypes "github.com/meros-project/meros/framework/marathon/core"
)

func TestDependencies_WarnOfOneThatNamesNothing(t *testing.T) {
	w := newWorld(t, marathontypes.Config{Seed: 1})
	w.begin()
	warnings := func(dependency string) []string {
		body := `{"groups":[{"id":"db","apps":[{"id":"main","cmd":"x"}]},{"id":"web","dependencies":["` + dependency + `"],"apps":[{"id":"main","cmd":"x"}]}]}`
		effects := w.c.Step(w.now, Asked{Request: marathontypes.Request{Do: marathontypes.PutGroup, ID: "/shop", Body: []byte(body), DryRun: true}}, nil)
		answer := effects[len(effects)-1].(Answer)
		require.Nil(t, answer.Err)
		return answer.Result.Warnings
	}

	require.Empty(t, warnings("db"))
	require.Empty(t, warnings("../db/main"))
	found := warnings("./db")
	require.Len(t, found, 1)
	require.Contains(t, found[0], "group /shop/web depends on /shop/web/db, which has no app or pod")
}
