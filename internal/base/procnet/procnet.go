// Package procnet reads the kernel's tables of TCP sockets. Outside Linux they are empty.
package procnet

import (
	"bufio"
	"encoding/binary"
	"encoding/hex"
	"io"
	"net/netip"
	"os"
	"strconv"
	"strings"
	"sync"
	"time"
)

// A Socket is a line of the kernel's tables.
type Socket struct {
	Local, Remote string // address and port, in hexadecimal
	State         string // 0A: it listens
	UID           int
	Inode         uint64 // 0: no process has it any more
}

// EachTable reads the tables of the TCP sockets of this network namespace.
func EachTable(read func(io.Reader)) {
	for _, file := range []string{"/proc/self/net/tcp", "/proc/self/net/tcp6"} {
		if f, err := os.Open(file); err == nil { // IPv6 may be missing
			read(f)
			_ = f.Close()
		}
	}
}

// EachSocket calls f for each line of a table.
func EachSocket(r io.Reader, f func(Socket)) {
	lines := bufio.NewScanner(r)
	for lines.Scan() {
		column := strings.Fields(lines.Text())
		if len(column) < 10 {
			continue
		}
		uid, err := strconv.ParseUint(column[7], 10, 32)
		inode, err2 := strconv.ParseUint(column[9], 10, 64)
		if err == nil && err2 == nil {
			f(Socket{Local: column[1], Remote: column[2], State: column[3], UID: int(uid), Inode: inode})
		}
	}
}

// AddressOf reads an address as the tables have it: words of four bytes in the machine's own order.
func AddressOf(text string) (netip.AddrPort, bool) {
	address, port, _ := strings.Cut(text, ":")
	n, err := strconv.ParseUint(port, 16, 16)
	b, err2 := hex.DecodeString(address)
	if err != nil || err2 != nil || len(b)%4 != 0 {
		return netip.AddrPort{}, false
	}
	for i := 0; i < len(b); i += 4 {
		binary.NativeEndian.PutUint32(b[i:], binary.BigEndian.Uint32(b[i:]))
	}
	a, ok := netip.AddrFromSlice(b)
	return netip.AddrPortFrom(a.Unmap(), uint16(n)), ok
}

// An Owner is the user of a socket, and the inode by which a process holds it.
type Owner struct {
	UID   int
	Inode uint64
}

// Owners tells whose the connections are that processes of this network namespace have opened to a server. The zero value is ready for use. It
// is safe for concurrent use.
type Owners struct {
	mu   sync.Mutex
	at   time.Time // when the last look at the machine's sockets began
	seen map[[2]netip.AddrPort]Owner
}

// Of returns who has opened the connection from client to server. It is false where no process of this network namespace
// has its end any more.
func (o *Owners) Of(client, server netip.AddrPort) (owner Owner, ok bool) {
	pair := [2]netip.AddrPort{Plain(client), Plain(server)}
	if owner, ok = askKernel(pair[0], pair[1]); ok {
		return owner, true
	}
	for range 2 { // the kernel may leave out a line while others come and go
		if owner, ok = o.look(pair); ok {
			break
		}
	}
	return owner, ok
}

// look serves all who have asked before it began, so that many connections at once cost no more than a few.
func (o *Owners) look(pair [2]netip.AddrPort) (owner Owner, ok bool) {
	asked := time.Now()
	o.mu.Lock()
	defer o.mu.Unlock()
	if !o.at.After(asked) {
		o.at, o.seen = time.Now(), map[[2]netip.AddrPort]Owner{}
		EachTable(func(r io.Reader) { readOwners(r, pair[1].Port(), o.seen) })
	}
	owner, ok = o.seen[pair]
	return owner, ok
}

// readOwners notes whose the ends of connections to a port are. One that its process has closed is said to be of user 0: it is nobody's.
func readOwners(r io.Reader, port uint16, into map[[2]netip.AddrPort]Owner) {
	EachSocket(r, func(s Socket) {
		server, ok := AddressOf(s.Remote)
		if !ok || server.Port() != port || s.Inode == 0 {
			return
		}
		if client, ok := AddressOf(s.Local); ok {
			into[[2]netip.AddrPort{client, server}] = Owner{s.UID, s.Inode}
		}
	})
}

// Plain returns the address as the tables have it: unmapped and without a zone.
func Plain(a netip.AddrPort) netip.AddrPort {
	return netip.AddrPortFrom(a.Addr().Unmap().WithZone(""), a.Port())
}
