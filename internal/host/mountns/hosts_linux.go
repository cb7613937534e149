package mountns

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"
)

// mostHosts bounds what is read of the machine's /etc/hosts, in bytes.
const mostHosts = 1 << 20

// writeHosts gives the container the host's /etc/hosts, preceded by its own entries. Unless its host
// name is among those, that gets a loopback address other than localhost's.
func (r *room) writeHosts() error {
	var hosts []byte
	ns := r.plan.Namespaces
	ownAddress := "127.0.1.1"
	if ns.Resolver != nil {
		for _, h := range ns.Resolver.Hosts {
			if h.Name == ns.Hostname {
				ownAddress = h.Address
				continue
			}
			hosts = append(hosts, h.Address+"\t"+h.Name+"\n"...)
		}
	}
	if name := ns.Hostname; name != "" {
		if short, _, long := strings.Cut(name, "."); long {
			name += " " + short
		}
		hosts = append(hosts, ownAddress+"\t"+name+"\n"...)
	}

	f, err := os.Open("/etc/hosts")
	if err == nil {
		var rest []byte
		rest, err = io.ReadAll(io.LimitReader(f, mostHosts))
		hosts = append(hosts, rest...)
		_ = f.Close()
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return r.writeFile("/etc/hosts", hosts)
}

// writeNameservers replaces the container's /etc/resolv.conf if its task names servers.
func (r *room) writeNameservers() error {
	own := r.plan.Namespaces.Resolver
	if own == nil || len(own.Nameservers) == 0 {
		return nil
	}
	return r.writeFile("/etc/resolv.conf", []byte("nameserver "+strings.Join(own.Nameservers, "\nnameserver ")+"\n"))
}

// isNameFile reports whether target is one of the files that name the container and others. A mount
// may cover another one there: settings mounts them in an image, and so does a host that is itself
// a container.
func (r *room) isNameFile(target string) bool {
	for _, name := range []string{"/etc/resolv.conf", "/etc/hosts", "/etc/hostname"} {
		if r.plan.Rootfs == "" {
			name, _ = filepath.EvalSymlinks(name) // empty if it is missing
		}
		if name == target {
			return true
		}
	}
	return false
}

// writeFile mounts a read-only file in the container.
func (r *room) writeFile(at string, content []byte) error {
	root := r.containerRoot()
	tree, err := newFile(content, root.uid, root.gid, 0o444)
	if err != nil {
		return err
	}
	if err := restrict(tree, harmless|unix.MOUNT_ATTR_RDONLY); err != nil {
		_ = unix.Close(tree)
		return err
	}
	return r.put(tree, at, false)
}
