package controller

import (
	"errors"
	"net/http"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/clustertest"
	"github.com/meros-project/meros/internal/testutil/testenv"
)

// The command of a script stands for the place that Finalize cleans up.
func TestFinalize_AcceptsACorrectedSpecOnlyOnPurpose(t *testing.T) {
	var cleaned atomic.Value
	kind := scriptKind()
	kind.Finalize = func(o *scripted, _ *Pass) (bool, error) {
		switch o.Spec.Command {
		case "wrong":
			return false, errors.New("no such place")
		case "slow":
			return false, nil
		}
		cleaned.Store(o.Spec.Command)
		return true, nil
	}
	l := startLive(t, kind, clustertest.Config{Slaves: -1})
	c := l.of[0]
	put := func(fields, command string) string {
		return l.ask(0, "", "PUT v1/objects/a", `{`+fields+`"spec":{"command":"`+command+`"}}`)
	}
	const onPurpose = `"generation":1,"deleting":true,`

	require.Regexp(t, `^201 `, put("", "wrong"))
	require.Regexp(t, `^409 .*is not being deleted`, put(onPurpose, "right"))
	require.NoError(t, c.Delete(l.ctx, "a", DeleteOptions{}))
	l.await(0, "a", func(o scripted) bool { return o.Error != "" })

	// Each of these may be meant for a successor of the same name.
	for _, fields := range []string{"", `"generation":1,`, `"deleting":true,`} {
		require.Regexp(t, "^409 .*is being deleted.*`meros get script a --json`", put(fields, "successor"), fields)
	}
	require.Contains(t, put(`"generation":1,`, "right"), "use a newer `meros`", "an older command drops the other field")
	_, err := c.Apply(l.ctx, "a", script{Command: "successor"})
	require.Equal(t, http.StatusConflict, HTTPStatus(err))
	_, err = c.ApplyIf(l.ctx, "a", 1, script{Command: "successor"})
	require.Equal(t, http.StatusConflict, HTTPStatus(err))
	require.Regexp(t, `^409 .*has generation 1, not 2`, put(`"generation":2,"deleting":true,`, "right"))

	require.Regexp(t, `^200 .*"changed".*"deleting":true`, put(onPurpose, "right"))
	testenv.Eventually(t, "it is gone", func() bool {
		_, err := c.Get(l.ctx, "a")
		return errors.Is(err, ErrNotFound)
	})
	require.Equal(t, "right", cleaned.Load())

	// The same request neither brings the object back nor changes a successor of the same generation.
	require.Regexp(t, `^409 `, put(onPurpose, "right"))
	require.Regexp(t, `^201 `, put("", "slow"))
	require.Regexp(t, `^409 .*is not being deleted`, put(onPurpose, "right"))

	// A clean-up that is merely not done keeps its spec.
	require.NoError(t, c.Delete(l.ctx, "a", DeleteOptions{}))
	require.Regexp(t, `^409 .*is not failing now`, put(onPurpose, "right"))
	require.Regexp(t, `^409 .*apply it again when it is gone"`, put("", "successor"))
}
