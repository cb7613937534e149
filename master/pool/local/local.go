// Package local is a provider whose machines are slave processes on the master's own host. It is for
// trying pools out, on a cluster whose masters share a host. It needs Linux or macOS.
package local

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/meros-project/meros/internal/base/osfile"
	"github.com/meros-project/meros/internal/base/procgroup"
	"github.com/meros-project/meros/master/pool"
	"github.com/meros-project/meros/offer/resource"
)

const (
	// maxStarts is how often a machine's slave is started before the machine counts as ended.
	maxStarts = 3
	// MaxMachines bounds the machines in one directory, since they share a host.
	MaxMachines = 64
	pollEvery   = 20 * time.Millisecond

	// A slave's default ports, and how many of them a machine has before they overlap the next one's.
	lowestPort, highestPort = 31000, 32000
	portStep                = (highestPort - lowestPort) / (MaxMachines + 1)
)

// A Provider starts slaves that outlive its own process. Each offers its type's resources, whatever
// the host has. The provider has no state outside Dir, and takes no settings from a pool.
type Provider struct {
	// Dir has a directory for each machine, with its slave's work directory and its log, slave.log.
	// A file reclaim there is its reclaim notice. The logs of the last 64 machines that were deleted
	// are in Dir/deleted.logs. Required.
	Dir string
	// Command is the program and its first arguments, such as meros slave --hide-path DIR. It gets
	// pool.Request.SlaveFlags and the flags --leave, --hostname, --listen, --work-dir, --reclaim-notice
	// and perhaps --join-token of meros slave. Of the environment it gets only PATH, HOME, USER and TMPDIR.
	// Tasks of a slave that is not root have its user, so hide the master's files from them. Required.
	Command []string
}

// A machine is the content of machine.json in its directory. That also has "lock", which its slave
// holds as its standard input, and "pids", with a line for each start.
type machine struct {
	pool.Machine
	Cluster   string   `json:"cluster"`
	Pool      string   `json:"pool"`
	Flags     []string `json:"flags"`
	FirstPort int      `json:"first_port,omitempty"`
	dir       string
}

func (m *machine) in(scope pool.Scope) bool {
	return m.Cluster == string(scope.Cluster) && m.Pool == scope.Pool
}

// Check implements pool.Checker.
func (Provider) Check(_ context.Context, p pool.Pool) error {
	if p.Max > MaxMachines {
		return fmt.Errorf("max %d: is out of range (allowed: 0 to %d with the local provider)", p.Max, MaxMachines)
	}
	if len(p.Settings) > 0 || slices.ContainsFunc(p.Types, func(t pool.Type) bool { return len(t.Settings) > 0 }) {
		return errors.New("settings: are given (allowed: none with the local provider)")
	}
	return nil
}

// CheckMasters refuses masters, each HOST:PORT, that may be on several hosts. The slaves listen on
// loopback, and a leader elsewhere could neither reach nor remove them. Names are not resolved.
func (Provider) CheckMasters(addresses []string) error {
	own, _ := net.InterfaceAddrs() // loopback still counts
	hosts := map[string]bool{}
	for _, address := range addresses {
		host, _, _ := net.SplitHostPort(address)
		ip := net.ParseIP(host)
		isOwn := func(a net.Addr) bool {
			n, ok := a.(*net.IPNet)
			return ok && n.IP.Equal(ip)
		}
		if ip.IsLoopback() || slices.ContainsFunc(own, isOwn) {
			host = "localhost"
		}
		hosts[strings.ToLower(host)] = true
	}
	if len(hosts) > 1 {
		return fmt.Errorf("provider local: the masters %s are on several hosts (allowed: one host, which runs the machines)",
			strings.Join(addresses, ", "))
	}
	return nil
}

// with calls do with all machines, while no other call on Dir runs.
func (p Provider) with(ctx context.Context, do func([]*machine) error) error {
	if p.Dir == "" || len(p.Command) == 0 {
		return errors.New("local: Dir or Command is empty (allowed: a directory, and a program)")
	}
	if err := os.MkdirAll(p.Dir, 0o711); err != nil { // tasks of other users reach their sandboxes
		return err
	}
	lock, err := os.OpenFile(filepath.Join(p.Dir, "lock"), os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	defer lock.Close()
	if err := await(ctx, func() bool { return osfile.TryLock(lock) == nil }); err != nil {
		return err
	}
	defer osfile.Unlock(lock) // a concurrent fork may have a copy
	entries, err := os.ReadDir(p.Dir)
	if err != nil {
		return err
	}
	var all []*machine
	for _, e := range entries {
		m := &machine{dir: filepath.Join(p.Dir, e.Name())}
		if text, err := os.ReadFile(filepath.Join(m.dir, "machine.json")); err == nil && json.Unmarshal(text, m) == nil {
			all = append(all, m)
		}
	}
	return do(all)
}

func await(ctx context.Context, done func() bool) error {
	for !done() {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(pollEvery):
		}
	}
	return nil
}

// List implements pool.Provider. It restarts a slave that has died, whose tasks still run.
func (p Provider) List(ctx context.Context, scope pool.Scope) (list []pool.Machine, err error) {
	err = p.with(ctx, func(all []*machine) (err error) {
		for _, m := range all {
			if m.in(scope) {
				err = errors.Join(err, p.revive(ctx, m))
				list = append(list, m.Machine)
			}
		}
		return err
	})
	return list, err
}

// Create implements pool.Provider.
func (p Provider) Create(ctx context.Context, r pool.Request) (made pool.Machine, err error) {
	if r.Key == "" || strings.Trim(r.Key, "abcdefghijklmnopqrstuvwxyz0123456789-") != "" {
		return made, fmt.Errorf("%w: key %.40q (allowed: lower-case letters, digits and dashes)", pool.ErrRejected, r.Key)
	}
	err = p.with(ctx, func(all []*machine) (err error) {
		var m *machine
		switch i := slices.IndexFunc(all, func(m *machine) bool { return m.Key == r.Key }); {
		case i >= 0:
			m = all[i]
		case len(all) >= MaxMachines:
			return fmt.Errorf("%w: this host has %d local machines", pool.ErrNoCapacity, len(all))
		default:
			if err := p.CheckMasters(r.Masters); err != nil { // some may have joined since the pool was set
				return fmt.Errorf("%w: %w", pool.ErrRejected, err)
			}
			if m, err = p.prepare(r, freeFirstPort(all)); err != nil {
				return err
			}
		}
		err = p.revive(ctx, m)
		made = m.Machine
		return err
	})
	return made, err
}

// freeFirstPort returns where the ports of the next machine begin. Tasks get the lowest free ports, so
// slaves that share a host must not begin with the same one. The first step is left to the host's own slave.
func freeFirstPort(all []*machine) int {
	port := lowestPort + portStep
	for slices.ContainsFunc(all, func(m *machine) bool { return m.FirstPort == port }) {
		port += portStep
	}
	return port
}

func (p Provider) prepare(r pool.Request, firstPort int) (*machine, error) {
	if declared, _ := resource.Parse(r.Type.Resources); len(declared.Ports()) == 0 {
		r.Type.Resources += fmt.Sprintf(";ports:[%d-%d]", firstPort, highestPort)
	}
	dir, err := filepath.Abs(filepath.Join(p.Dir, r.Key))
	if err != nil {
		return nil, err
	}
	m := &machine{Machine: pool.Machine{Key: r.Key, ID: dir[max(len(dir)-255, 0):], Type: r.Type.Name}, Cluster: string(r.Cluster), Pool: r.Pool, dir: dir,
		FirstPort: firstPort,
		Flags: append(r.SlaveFlags(false), "--leave", "--hostname="+r.Key, "--listen=127.0.0.1:0", "--work-dir="+filepath.Join(dir, "work"),
			"--reclaim-notice="+filepath.Join(dir, "reclaim"))}
	if r.JoinToken != "" { // a command line is public
		m.Flags = append(m.Flags, "--join-token=file://"+filepath.Join(dir, "token"))
	}
	text, _ := json.Marshal(m) // plain data
	if err := errors.Join(os.MkdirAll(dir, 0o711), os.WriteFile(filepath.Join(dir, "token"), []byte(r.JoinToken), 0o600)); err != nil {
		return nil, err
	}
	return m, os.WriteFile(filepath.Join(dir, "machine.json"), text, 0o600)
}

// lock returns the machine's lock file, or nil if its slave runs.
func (m *machine) lock() (*os.File, error) {
	f, err := os.OpenFile(filepath.Join(m.dir, "lock"), os.O_RDONLY|os.O_CREATE, 0o600)
	if err == nil && osfile.TryLock(f) != nil {
		return nil, f.Close()
	}
	return f, err
}

// stopped reports whether the slave does not run.
func (m *machine) stopped() bool {
	f, err := m.lock()
	if f != nil {
		_, _ = osfile.Unlock(f), f.Close() // a concurrent fork may have a copy
	}
	return f != nil || errors.Is(err, fs.ErrNotExist)
}

func (m *machine) pids() []string {
	text, _ := os.ReadFile(filepath.Join(m.dir, "pids"))
	return strings.Fields(string(text))
}

// revive starts the slave unless it runs or has had its starts, and sets Ended.
func (p Provider) revive(ctx context.Context, m *machine) error {
	starts := len(m.pids())
	if _, err := os.Stat(filepath.Join(m.dir, "deleted")); err == nil || starts >= maxStarts {
		m.Ended = m.stopped()
		return nil
	}
	lock, err := m.lock()
	if lock == nil {
		return err
	}
	defer lock.Close()
	// The child records its own pid, so that a crash of this process loses none.
	cmd := exec.Command("/bin/sh", slices.Concat([]string{"-c", `umask 077; exec >>"$0/slave.log" 2>&1; echo $$ >>"$0/pids"; umask 022; exec "$@"`, m.dir}, p.Command, m.Flags)...)
	cmd.Stdin, cmd.Dir, cmd.Env = lock, "/", []string{}
	for _, name := range []string{"PATH", "HOME", "USER", "TMPDIR"} { // the rest may have the master's keys and settings
		if value, ok := os.LookupEnv(name); ok {
			cmd.Env = append(cmd.Env, name+"="+value)
		}
	}
	procgroup.Detach(cmd)
	if err := cmd.Start(); err != nil {
		return err
	}
	go func() { _ = cmd.Wait() }() // the slave may outlive this process
	return await(ctx, func() bool { return len(m.pids()) > starts })
}

// Delete implements pool.Provider. It waits until the slave has killed its tasks and stopped.
func (p Provider) Delete(ctx context.Context, scope pool.Scope, target pool.Machine) error {
	return p.delete(ctx, func(m *machine) bool { return m.in(scope) && m.Key == target.Key })
}

// DeleteAll deletes the machines of all pools. Call it when no master uses the provider any more.
func (p Provider) DeleteAll(ctx context.Context) error {
	return p.delete(ctx, func(*machine) bool { return true })
}

func (p Provider) delete(ctx context.Context, which func(*machine) bool) error {
	var targets []*machine
	err := p.with(ctx, func(all []*machine) (err error) {
		targets = slices.DeleteFunc(all, func(m *machine) bool { return !which(m) })
		for _, m := range targets {
			// Only the first call signals: a second signal would end the slave before its tasks.
			mark, failed := os.OpenFile(filepath.Join(m.dir, "deleted"), os.O_CREATE|os.O_EXCL, 0o600)
			if failed == nil {
				failed = errors.Join(mark.Close(), m.terminate())
			}
			if !errors.Is(failed, fs.ErrExist) {
				err = errors.Join(err, failed)
			}
		}
		return err
	})
	for _, m := range targets {
		if failed := await(ctx, m.stopped); failed != nil {
			return fmt.Errorf("local: the slave in %s has not stopped: %w", m.dir, failed)
		}
		err = errors.Join(err, p.with(ctx, func([]*machine) error {
			p.keepLog(m)
			return os.RemoveAll(m.dir)
		}))
	}
	return err
}

func (m *machine) terminate() error {
	pids := m.pids()
	if len(pids) == 0 || m.stopped() { // or the pid may be another process's by now
		return nil
	}
	pid, err := strconv.Atoi(pids[len(pids)-1])
	if err != nil || pid <= 1 {
		return fmt.Errorf("local: %s/pids is damaged", m.dir)
	}
	process, err := os.FindProcess(pid)
	if err == nil {
		defer process.Release()
		err = process.Signal(syscall.SIGTERM)
	}
	if errors.Is(err, os.ErrProcessDone) {
		return nil
	}
	return err
}
