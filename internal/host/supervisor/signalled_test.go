//go:build unix

package supervisor

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/testenv"
)

// The slave is down when each task exits with 0, so only the record can tell the two apart.
func TestExit_SaysWhetherTheStopSignalCame(t *testing.T) {
	t.Parallel()
	for name, signalled := range map[string]bool{"Signalled": true, "ByItself": false} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := newBench(t)
			b.r.Start(b.spec("a", "trap 'echo term' TERM; echo up; while [ ! -e stop ]; do sleep 0.02; done; exit 0"), false)
			b.started("a")
			b.printed("a", "up\n")
			if signalled {
				b.r.Kill("a", false)
				b.printed("a", "up\nterm\n")
			}
			require.NoError(t, b.r.Close())
			require.NoError(t, os.WriteFile(filepath.Join(b.base, "sandbox-a", "stop"), nil, 0o644))
			testenv.Eventually(t, "it has ended", func() bool { return readRecord(b.r.dir("a"), exitKind, &exitReport{}) == nil })
			b.open([]string{"a"})
			b.r.Adopt("a")
			b.r.Kill("a", false)
			ev := b.exitedAfterAll("a")
			require.True(t, ev.Known && ev.Exit.Success(), "%+v", ev)
			require.Equal(t, !signalled, ev.Unsignalled)
		})
	}
}

// The lines are as supervisors wrote them, without and with the field.
func TestExit_StoredRecordsOpen(t *testing.T) {
	for line, want := range map[string]exitReport{
		`exit d38313bdfeb34a56 {"Exit":{"Code":0,"Signal":0},"Unknown":false,"Failed":"","Expired":false}`:                    {},
		`exit 5aee7f75c0eaeeba {"Exit":{"Code":0,"Signal":0},"Unknown":false,"Failed":"","Expired":false,"Unsignalled":true}`: {Unsignalled: true},
	} {
		var got exitReport
		require.NoError(t, findRecord("run", []byte(line+"\n"), exitKind, &got))
		require.Equal(t, want, got)
	}
}
