package ports

import (
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/meros-project/meros/internal/base/procnet"
	"github.com/meros-project/meros/internal/base/proctree"
	"github.com/meros-project/meros/offer/resource"
)

// mostDescriptors bounds how many descriptors of a container are looked at in one go.
const mostDescriptors = 1 << 18

func supported() error {
	if _, err := os.Stat("/proc/self/net/tcp"); err != nil {
		return fmt.Errorf("cannot list the listening sockets: %w", err)
	}
	return nil
}

// rootsOf returns a container's first process and then its supervisor, which inherits the container's
// orphans. The caller itself is no supervisor.
func rootsOf(pid int) []proctree.ID {
	first, err := proctree.Identify(pid)
	if err != nil {
		return nil // it has ended already
	}
	roots := []proctree.ID{first}
	if parent, err := proctree.Parent(pid); err == nil && parent.PID > 1 && parent.PID != os.Getpid() {
		roots = append(roots, parent)
	}
	return roots
}

// A machine is what was seen at the last look: it serves all containers that are looked at in the same moment.
type machine struct {
	mu        sync.Mutex
	at        time.Time
	processes proctree.Table
	sockets   map[uint64]uint16 // ports that somebody listens on, by inode
	namespace string
}

func (m *machine) see(fresh time.Duration) (proctree.Table, map[uint64]uint16, string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.at.IsZero() || time.Since(m.at) > fresh {
		m.sockets = map[uint64]uint16{}
		procnet.EachTable(func(r io.Reader) { readListening(r, m.sockets) })
		m.namespace, _ = os.Readlink("/proc/self/ns/net")
		m.processes = proctree.Processes()
		m.at = time.Now()
	}
	return m.processes, m.sockets, m.namespace
}

// readListening notes the sockets of a table that listen.
func readListening(r io.Reader, into map[uint64]uint16) {
	procnet.EachSocket(r, func(s procnet.Socket) {
		_, hex, _ := strings.Cut(s.Local, ":")
		port, err := strconv.ParseUint(hex, 16, 16)
		if err == nil && s.State == "0A" && s.Inode != 0 {
			into[s.Inode] = uint16(port)
		}
	})
}

// listeners finds who of a container listens on ports that are not given, each port once.
func (m *machine) listeners(fresh time.Duration, given resource.Ranges, roots []proctree.ID, round int) []listener {
	table, sockets, namespace := m.see(fresh)
	if len(sockets) == 0 {
		return nil
	}
	pids := members(table, roots)
	found := map[uint16]listener{}
	left := mostDescriptors
	for n := range pids {
		pid := pids[(n+round)%len(pids)]
		if ns, err := os.Readlink(file(pid, "ns/net")); err == nil && ns != namespace {
			continue
		}
		left = procnet.EachOpenSocket(pid, left, func(inode uint64) {
			port, listens := sockets[inode]
			bad := listens && !given.Has(uint64(port))
			if _, known := found[port]; bad && !known {
				comm, _ := os.ReadFile(file(pid, "comm"))
				found[port] = listener{port: port, pid: pid, name: strings.TrimSpace(string(comm))}
			}
		})
		if left <= 0 {
			break
		}
	}
	return slices.Collect(maps.Values(found))
}

func holders(sockets map[uint64]uint16, roots map[string][]proctree.ID) map[uint64]string {
	found := map[uint64]string{}
	if len(roots) == 0 {
		return found
	}
	table := proctree.Processes()
	for container, ids := range roots {
		left := mostDescriptors
		for _, pid := range members(table, ids) {
			if len(found) == len(sockets) {
				return found
			}
			left = procnet.EachOpenSocket(pid, left, func(inode uint64) {
				if _, wanted := sockets[inode]; wanted {
					found[inode] = container
				}
			})
		}
	}
	return found
}

// members are a container's processes, in a fixed order. Its supervisor is none of them.
func members(table proctree.Table, roots []proctree.ID) []int {
	seen := map[int]bool{}
	if len(roots) == 0 {
		return nil
	}
	first := roots[0]
	ids := table.Descendants(first)
	if table.Has(first) {
		ids = append(ids, first)
	}
	if len(roots) > 1 {
		ids = append(ids, table.Orphans(roots[1], first)...)
	}
	for _, id := range ids {
		seen[id.PID] = true
	}
	return slices.Sorted(maps.Keys(seen))
}

func file(pid int, name string) string { return "/proc/" + strconv.Itoa(pid) + "/" + name }
