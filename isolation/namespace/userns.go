package namespace

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/meros-project/meros/internal/host/mountns"
	"github.com/meros-project/meros/internal/host/privilege"
	"github.com/meros-project/meros/isolation"
)

// Lacks implements isolation.Lacker.
func (i *Isolator) Lacks() []string {
	if i.noUserNamespace == nil {
		return nil
	}
	return []string{fmt.Sprintf("no user namespaces (%v), so images run without capabilities and not as root", i.noUserNamespace)}
}

// idMap returns the user namespace that is available to a container with an image, or nil.
func (i *Isolator) idMap(plan *isolation.Plan) *isolation.IDMap {
	if mountns.Rootless() {
		return &isolation.IDMap{RootUID: os.Geteuid(), RootGID: os.Getegid(), Single: true}
	}
	u := plan.User
	if i.cfg.NoUserNamespaces || i.noUserNamespace != nil || u == nil || u.UID == 0 || u.GID == 0 {
		return nil
	}
	// A capability that the operator grants over the host would be void in a user namespace.
	for _, c := range plan.Capabilities {
		if !slices.Contains(privilege.ContainerCapabilities(), c) || c == "net_bind_service" && !plan.Namespaces.Network {
			return nil
		}
	}
	return &isolation.IDMap{RootUID: u.UID, RootGID: u.GID, Base: i.cfg.IDBase, Size: idCount}
}

// checkIDsFree reports a user, group or subordinate range in the files of etc that overlaps the
// IDs from base on. It cannot see the users of a directory service.
func checkIDsFree(etc string, base int) error {
	for _, name := range []string{"passwd", "group", "subuid", "subgid"} {
		file := filepath.Join(etc, name)
		text, _ := os.ReadFile(file) // a missing file has no entries
		for line := range strings.Lines(string(text)) {
			f := strings.Split(strings.TrimSpace(line), ":")
			if len(f) < 3 {
				continue
			}
			id, size := f[2], "1"
			if strings.HasPrefix(name, "sub") {
				id, size = f[1], f[2]
			}
			first, err1 := strconv.ParseUint(id, 10, 32)
			count, err2 := strconv.ParseUint(size, 10, 32)
			if err1 == nil && err2 == nil && first < uint64(base)+idCount && first+count > uint64(base) {
				return fmt.Errorf("%q in %s has IDs between %d and %d; choose another ID base", f[0], file, base, base+idCount-1)
			}
		}
	}
	return nil
}
