package mountns

import (
	"cmp"
	"fmt"

	"github.com/meros-project/meros/internal/core/offercheck"
	"github.com/meros-project/meros/isolation"
)

// secret makes a secret's file. By default only the task's user can read it.
func (r *room) secret(m *isolation.Mount) (int, error) {
	to := r.owner()
	if m.Owner != "" {
		uid, gid, err := offercheck.ParseOwner(m.Owner)
		if err != nil {
			return -1, err
		}
		hasGroup, uidMapped, gidMapped := gid >= 0, true, true
		if r.plan.ContainerUser != nil {
			uid, uidMapped = r.plan.IDMap.HostUID(uid)
			gid, gidMapped = r.plan.IDMap.HostGID(max(gid, 0))
		}
		if !uidMapped || !gidMapped {
			return -1, fmt.Errorf("owner %q: is outside the container's user namespace", m.Owner)
		}
		to.uid = uid
		if hasGroup {
			to.gid = gid
		}
	}
	return newFile(m.Secret, to.uid, to.gid, uint32(cmp.Or(m.Mode, 0o400).Perm()))
}
