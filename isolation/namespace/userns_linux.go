package namespace

import (
	"errors"

	"golang.org/x/sys/unix"

	"github.com/meros-project/meros/internal/host/mountns"
	"github.com/meros-project/meros/isolation"
)

// probeUserNamespace reports why the host cannot give containers a user namespace.
func probeUserNamespace(base int) error {
	const nobody = 65534
	ns, err := mountns.NewUserNamespace(isolation.IDMap{RootUID: nobody, RootGID: nobody, Base: base, Size: idCount})
	if errors.Is(err, unix.ENOSPC) {
		return errors.New("the sysctl user.max_user_namespaces allows no more")
	}
	if err != nil {
		return err
	}
	return ns.Close()
}
