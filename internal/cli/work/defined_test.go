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
