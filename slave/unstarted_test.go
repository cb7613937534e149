package slave

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/proto/transport"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/offer"
)

// The master withholds the lease, so the slave stops with a task that is journaled and not started.
func TestRestart_DropsALeasedTaskOnlyIfItNeverBegan(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		hasSandbox bool
		want       offer.State
	}{
		"NoTrace":         {false, offer.Dropped},
		"RuntimeDirWiped": {true, offer.Gone},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m := newMaster(t, transport.TCP(), "127.0.0.1:0", 1)
			m.mute.Store(true)
			dir := workDir(t)
			child := startChild(t, dir, m.address)
			take(t, "a registration", m.register)
			leased := command("leased", "true")
			leased.Lease = 10 * time.Minute
			m.send(launch(leased, command("witness", "true")))
			sandbox := m.state("witness", offer.Running).Container.Sandbox
			m.state("witness", offer.Finished)
			testenv.Eventually(t, "the witness is forgotten", func() bool { return len(runFiles(dir)) == 0 })
			require.NoError(t, child.Process.Kill())
			_ = child.Wait()
			if test.hasSandbox {
				require.NoError(t, os.Mkdir(filepath.Join(filepath.Dir(sandbox), "leased"), 0o700))
			}

			startChild(t, dir, m.address)
			m.state("leased", test.want)
		})
	}
}
