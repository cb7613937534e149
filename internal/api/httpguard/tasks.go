package httpguard

import (
	"context"
	"net"
	"net/http"
	"net/netip"
	"os"
	"runtime"
	"strconv"
	"sync"

	"github.com/meros-project/meros/internal/base/procnet"
)

// nobody is the user of tasks that name none.
const nobody = 65534

// A Caller is the process at the other end of a connection.
type Caller struct {
	// Task is true if the caller is, or may be, a task on this host.
	Task bool
	// UID is the caller's user; -1 if it is unknown or on another host.
	UID int
}

// String describes a caller that is a task, for a refusal.
func (c Caller) String() string {
	if c.UID < 0 {
		return "a process on this host that cannot be identified"
	}
	return "user " + strconv.Itoa(c.UID) + ", who runs tasks on this host"
}

// Callers recognizes the tasks among the clients of one server. The zero value is ready for use.
//
// A task is recognized by its user: nobody, or a user with a process below a supervisor, unless one
// of that user's other processes is seen to hold the connection. Root and the server's own user are
// never tasks, because they can control the server anyway. Outside Linux no caller is a task.
type Callers struct{ owners procnet.Owners }

type callerKey struct{}

// ConnContext is for http.Server. It makes Of look up each connection only once.
func (c *Callers) ConnContext(ctx context.Context, conn net.Conn) context.Context {
	return context.WithValue(ctx, callerKey{}, sync.OnceValue(func() Caller { return c.OfConn(conn) }))
}

// Of identifies the sender of a request.
func (c *Callers) Of(r *http.Request) Caller {
	if known, ok := r.Context().Value(callerKey{}).(func() Caller); ok {
		return known()
	}
	client, err := netip.ParseAddrPort(r.RemoteAddr)
	server, ok := localAddress(r)
	if err != nil || !ok {
		return Caller{UID: -1}
	}
	return c.identify(client, server)
}

// OfConn identifies the client of an accepted connection.
func (c *Callers) OfConn(conn net.Conn) Caller {
	client, ok := conn.RemoteAddr().(*net.TCPAddr)
	server, ok2 := conn.LocalAddr().(*net.TCPAddr)
	if !ok || !ok2 {
		return Caller{UID: -1}
	}
	return c.identify(client.AddrPort(), server.AddrPort())
}

// OutsideTasks reports whether a process that is no task is seen to hold the client's end of a connection.
func (c *Callers) OutsideTasks(conn net.Conn) bool {
	client, ok := conn.RemoteAddr().(*net.TCPAddr)
	server, ok2 := conn.LocalAddr().(*net.TCPAddr)
	if !ok || !ok2 {
		return false
	}
	owner, found := c.owners.Of(client.AddrPort(), server.AddrPort())
	if !found {
		return false
	}
	proc := os.DirFS("/proc")
	_, outside := processesOf(proc, owner)
	return anyHolds(proc, outside, owner)
}

func (c *Callers) identify(client, server netip.AddrPort) Caller {
	if runtime.GOOS != "linux" || !isLocal(procnet.Plain(client).Addr()) {
		return Caller{UID: -1}
	}
	owner, found := c.owners.Of(client, server)
	uid := owner.UID
	switch {
	case !found: // closing its socket early must not hide a task
		return Caller{Task: true, UID: -1}
	case uid == 0 || uid == os.Geteuid():
		return Caller{UID: uid}
	}
	return Caller{Task: uid == nobody || mayBeTask(os.DirFS("/proc"), owner), UID: uid}
}

// isLocal reports whether a is one of this host's addresses.
func isLocal(a netip.Addr) bool {
	if a.IsLoopback() {
		return true
	}
	all, err := net.InterfaceAddrs()
	for _, own := range all {
		if n, is := own.(*net.IPNet); is && n.IP.Equal(a.AsSlice()) {
			return true
		}
	}
	return err != nil
}
