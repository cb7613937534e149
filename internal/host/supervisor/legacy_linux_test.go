package supervisor

import (
	"fmt"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/base/proctree"
)

// The monitor attaches the isolators, and watches the limits, only after a line that it can parse.
func TestParseState_SupervisorWithoutJSON(t *testing.T) {
	c := &container{dir: t.TempDir()}
	require.NoError(t, os.WriteFile(runPath(c.dir), nil, 0o600))
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", os.Getpid()))
	require.NoError(t, err)

	var st state
	require.NoError(t, c.parseState(stat, &st))
	require.Equal(t, os.Getpid(), st.Process.PID)
	require.True(t, st.Process.Alive())
	require.False(t, st.Started)

	require.NoError(t, c.parseState([]byte("started\n"), &st))
	require.True(t, st.Started)

	var recorded proctree.ID
	require.NoError(t, readRecord(c.dir, processKind, &recorded))
	require.Equal(t, st.Process, recorded)
}
