package apply

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// Only a file that sets "disabled" may overrule a pause that comes after the plan.
func TestSubmit_LetsASimultaneousPauseStand(t *testing.T) {
	sentTo := map[string]string{}
	s := &distantServer{refuse: func(path, name string) error {
		sentTo[name] = strings.TrimPrefix(path, "/v1/scheduler") // the write is a job's last request
		return nil
	}}
	_, err := s.apply(t, `{"name": "plain"} {"name": "null", "disabled": null} {"name": "child", "parents": ["plain"]}
		{"name": "enables", "disabled": false}`)
	require.NoError(t, err)

	require.Equal(t, "/iso8601?unlessPaused=true", sentTo["plain"])
	require.Equal(t, "/iso8601?unlessPaused=true", sentTo["null"])
	require.Equal(t, "/dependency?unlessPaused=true", sentTo["child"])
	require.Equal(t, "/iso8601", sentTo["enables"])
}
