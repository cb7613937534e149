//go:build integration && linux && soak

package hardcluster

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// The steps are those of README.md.
func TestCluster_EmbeddedRestore(t *testing.T) {
	u := newTester(t, true)
	key := u.path("backup.key")
	public := strings.TrimSpace(u.expect(0, "on desk meros backup key "+key+" 2>/dev/null"))
	u.expect(0, fmt.Sprintf("restart -keep r1,r2,r3 -backups %s -backup-key %s", u.path("backups"), public))
	before := time.Now().Format(time.RFC3339Nano)
	u.eventually(0, "as operator meros backup create", "")

	u.expect(0, "kill r1,r2,r3")
	for _, name := range replicas {
		u.expect(0, "on "+name+" rm -r work/master")
	}
	u.expect(0, "start r1 -restore "+key)
	u.expect(0, "start r2,r3")
	u.eventually(0, "as operator meros status || true", "cluster-on-hold")
	u.eventually(0, "as operator meros resume --yes", "")
	u.eventually(0, "as operator meros batch wait --launcher work "+u.confirmed("call"), "")
	u.eventually(0, "as operator meros get daemon", "shop-db")
	u.eventually(0, "check -before "+before, "")
}
