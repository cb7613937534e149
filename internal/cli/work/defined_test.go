package work

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestGet_ListsATenantsObjects(t *testing.T) {
	t.Parallel()
	out := runWithAnswers(t, newGet(), map[string]string{
		"/frameworks":               `{"frameworks": []}`,
		"/access/whoami":            `{"kinds": ["cache", "unserved"]}`,
		"/service/cache/ping":       `{}`,
		"/service/cache/v1/objects": `{"kind": "cache", "objects": [{"name": "a-sessions"}]}`,
	})
	require.Regexp(t, `\nobject +cache/a-sessions`, out)
}

func TestGet_TellsATenantOfDisconnectedFrameworks(t *testing.T) {
	t.Parallel()
	var failure error
	cmd := resolvingCommand("find", "", func(r *resolver, _ []string) error {
		_, failure = Catalog{r.cmd, r.restSession}.Items()
		_, err := r.resolveObject(&inventory{}, "cache/a-sessions")
		return err
	})
	warnings := runWithAnswers(t, cmd, map[string]string{
		"/frameworks":    `{"frameworks": []}`,
		"/access/whoami": `{"kinds": ["cache"]}`,
		"/problems": `{"problems": [{"code": "framework-disconnected", "framework_name": "marathon"},
			{"code": "framework-disconnected", "framework_name": "cache"}]}`,
	})
	require.ErrorContains(t, failure, "framework marathon is not connected")
	require.ErrorContains(t, failure, `kind "cache": its controller is not connected`)
	require.NotContains(t, failure.Error(), "Chronos")
	require.Contains(t, warnings, "cannot ask the controller of cache")
}
