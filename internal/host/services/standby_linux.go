package services

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/meros-project/meros/internal/core/message"
)

// The standby is a copy of the slave's program that answers DNS while the slave is down. It shares
// the slave's DNS sockets, sleeps until its standard input ends, and then answers from the stored
// catalog. The next slave fetches the sockets from it and dismisses it, so they are never closed.
const (
	standbyName = "meros-dns-standby" // its argv[0]
	standbyFile = "standby.sock"
	// standbyLimit is how long it waits for the next slave. It holds the DNS port until then.
	standbyLimit     = time.Hour
	handOverTimeout  = 5 * time.Second
	firstStandbyFile = 3 // the descriptor of its listener; the DNS sockets follow, UDP before TCP
)

// standbyJob is the first line of the standby's standard input.
type standbyJob struct {
	Dir            string
	Subnet, Bridge netip.Prefix
	Resolvers      []string
	Sockets        int
}

// A standby is the slave's handle on that process.
type standby struct {
	cmd   *exec.Cmd
	input *os.File
}

// withControlPath calls f with a path of the standby's socket that is short enough for any dir.
func withControlPath(dir string, f func(*net.UnixAddr) error) error {
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	defer d.Close()
	return f(&net.UnixAddr{Net: "unix", Name: fmt.Sprintf("/proc/self/fd/%d/%s", d.Fd(), standbyFile)})
}

// duplicate returns copies of sockets. Unlike with their File methods, passing these to a child
// leaves the sockets non-blocking.
func duplicate(sockets []syscall.Conn) (files []*os.File, err error) {
	for _, socket := range sockets {
		raw, err := socket.SyscallConn()
		if err != nil {
			return files, err
		}
		var copied int
		controlErr := raw.Control(func(fd uintptr) { copied, err = unix.FcntlInt(fd, unix.F_DUPFD_CLOEXEC, 0) })
		if err = errors.Join(controlErr, err); err != nil {
			return files, err
		}
		files = append(files, os.NewFile(uintptr(copied), "socket"))
	}
	return files, nil
}

func closeFiles(files []*os.File) {
	for _, f := range files {
		_ = f.Close()
	}
}

func (s *Server) sockets() (all []syscall.Conn) {
	for _, d := range s.dns {
		all = append(all, d.udp.(syscall.Conn), d.tcp.(syscall.Conn))
	}
	return all
}

// useSockets makes pairs of a UDP and a TCP socket the server's, and closes the files.
func (s *Server) useSockets(files []*os.File) error {
	defer closeFiles(files)
	for i := 0; i+1 < len(files); i += 2 {
		udp, err := net.FilePacketConn(files[i])
		if err != nil {
			return err
		}
		tcp, err := net.FileListener(files[i+1])
		if err != nil {
			return errors.Join(err, udp.Close())
		}
		s.dns = append(s.dns, dnsSocket{udp, tcp})
	}
	return nil
}

func (s *Server) startStandby() (*standby, error) {
	var control *net.UnixListener
	err := withControlPath(s.cfg.Dir, func(at *net.UnixAddr) (err error) {
		_ = os.Remove(at.Name) // of the last standby
		if control, err = net.ListenUnix("unix", at); err == nil {
			control.SetUnlinkOnClose(false)
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	defer control.Close()
	files, err := duplicate(append([]syscall.Conn{control}, s.sockets()...))
	defer closeFiles(files)
	dir, absErr := filepath.Abs(s.cfg.Dir)
	if err = errors.Join(err, absErr); err != nil {
		return nil, err
	}
	r, w, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	defer r.Close()
	cmd := &exec.Cmd{Path: "/proc/self/exe", Args: []string{standbyName}, Env: []string{"GOMAXPROCS=2"}, Dir: "/", Stdin: r, ExtraFiles: files,
		SysProcAttr: &syscall.SysProcAttr{Setsid: true}}
	if err := cmd.Start(); err != nil {
		return nil, errors.Join(err, w.Close())
	}
	b := &standby{cmd, w}
	if err := json.NewEncoder(w).Encode(standbyJob{dir, s.layout.subnet, s.cfg.Bridge, s.cfg.Resolvers, len(files) - 1}); err != nil {
		b.stop()
		return nil, err
	}
	return b, nil
}

func (b *standby) alive() bool {
	_ = b.input.SetWriteDeadline(time.Now().Add(time.Millisecond))
	_, err := b.input.Write([]byte{'\n'})
	return !errors.Is(err, syscall.EPIPE)
}

func (b *standby) stop() {
	_ = b.cmd.Process.Kill()
	_ = b.cmd.Wait()
	_ = b.input.Close()
}

// activate makes the standby answer.
func (b *standby) activate() {
	_ = b.input.Close()
	_ = b.cmd.Process.Release()
}

// inheritSockets takes the DNS sockets of the last run's standby, if there is one. That goes on
// answering until it is dismissed.
func (s *Server) inheritSockets() {
	if withControlPath(s.cfg.Dir, func(at *net.UnixAddr) (err error) {
		s.predecessor, err = net.DialUnix("unix", nil, at)
		return err
	}) != nil {
		return
	}
	_ = s.predecessor.SetReadDeadline(time.Now().Add(handOverTimeout))
	oob := make([]byte, unix.CmsgSpace(4*4)) // two addresses
	_, n, _, _, _ := s.predecessor.ReadMsgUnix(make([]byte, 1), oob)
	var files []*os.File
	messages, _ := unix.ParseSocketControlMessage(oob[:max(n, 0)])
	for _, m := range messages {
		fds, _ := unix.ParseUnixRights(&m)
		for _, fd := range fds {
			files = append(files, os.NewFile(uintptr(fd), "socket"))
		}
	}
	_ = s.useSockets(files) // the caller checks what it has got
}

// IsStandby reports whether a Server has started this process as its standby.
func IsStandby() bool { return len(os.Args) == 1 && os.Args[0] == standbyName }

// RunStandby is the main function of a standby.
func RunStandby() error {
	var job standbyJob
	if err := json.NewDecoder(os.Stdin).Decode(&job); err != nil {
		return err
	}
	path := filepath.Join(job.Dir, standbyFile)
	own, err := os.Stat(path)
	if err != nil {
		return err
	}
	_, _ = io.Copy(io.Discard, os.Stdin)

	s := newServer(Config{Dir: job.Dir, Bridge: job.Bridge, Resolvers: job.Resolvers, Follow: func(message.FollowServices) {},
		Logger: slog.New(slog.DiscardHandler)}, job.Subnet)
	control, err := net.FileListener(os.NewFile(firstStandbyFile, "control"))
	if err != nil {
		return err
	}
	var files []*os.File
	for i := range job.Sockets {
		files = append(files, os.NewFile(uintptr(firstStandbyFile+1+i), "socket"))
	}
	if err := s.useSockets(files); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), standbyLimit)
	var serving sync.WaitGroup
	defer serving.Wait()
	defer cancel()
	s.serveDNS(ctx, &serving)
	go func() {
		for ctx.Err() == nil && !s.handOver(control) {
			time.Sleep(10 * time.Millisecond)
		}
		cancel()
	}()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(250 * time.Millisecond):
		}
		if now, err := os.Stat(path); err != nil || !os.SameFile(own, now) { // the slave's files are gone
			return nil
		}
	}
}

// handOver sends the DNS sockets to the next slave, and reports whether that has dismissed the
// standby. A slave that fails to start does not.
func (s *Server) handOver(control net.Listener) bool {
	accepted, err := control.Accept()
	if err != nil {
		return false
	}
	conn := accepted.(*net.UnixConn)
	defer conn.Close()
	if !sameUser(conn) {
		return false
	}
	files, err := duplicate(s.sockets())
	defer closeFiles(files)
	var fds []int
	for _, f := range files {
		fds = append(fds, int(f.Fd()))
	}
	if err == nil {
		_, _, err = conn.WriteMsgUnix([]byte{0}, unix.UnixRights(fds...), nil)
	}
	if err == nil {
		_, err = conn.Read(make([]byte, 1))
	}
	return err == nil
}

func sameUser(conn *net.UnixConn) (same bool) {
	if raw, err := conn.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) {
			peer, err := unix.GetsockoptUcred(int(fd), unix.SOL_SOCKET, unix.SO_PEERCRED)
			same = err == nil && int(peer.Uid) == os.Geteuid()
		})
	}
	return same
}
