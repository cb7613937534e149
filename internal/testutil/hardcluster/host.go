//go:build linux

package hardcluster

import (
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"syscall"

	"github.com/meros-project/meros/internal/base/shellword"
	"github.com/meros-project/meros/internal/testutil/delayline"
	"github.com/meros-project/meros/internal/testutil/harness"
	"github.com/meros-project/meros/internal/testutil/netns"
	"github.com/meros-project/meros/internal/testutil/proc"
)

const subnet = "10.77.0."

// A host has its own network, name, boot ID and home directory, and runs at most one node. All
// hosts share the machine's file system.
type host struct {
	name      string
	number    int // the last part of its address
	about     string
	binary    string         // what it has as meros at first; current by default
	usualLink delayline.Link // as after "heal"
	dialsOut  bool           // it accepts no connection

	dir   string // the cluster's
	space netns.Space

	link    delayline.Link
	command []string      // of its node; empty on an unused spare
	node    *proc.Process // the latest run, or nil
	paused  bool
}

func (h *host) ip() string      { return subnet + strconv.Itoa(h.number) }
func (h *host) home() string    { return filepath.Join(h.dir, h.name) }
func (h *host) workDir() string { return filepath.Join(h.home(), "work") }
func (h *host) log() string     { return filepath.Join(h.dir, "logs", h.name+".log") }

// system returns the path of a file that survives "wipe".
func (h *host) system(parts ...string) string {
	return filepath.Join(h.dir, "hosts", h.name, filepath.Join(parts...))
}

// cgroupRoot is removed with the claim.
func (h *host) cgroupRoot() string { return filepath.Base(h.dir) + "/" + h.name }

// enterScript returns the program that runs its arguments on a host.
func enterScript(dir, host string) string { return filepath.Join(dir, "hosts", host, "enter") }

// contextsVariable returns the entry of the environment by which meros acts as a user.
func contextsVariable(dir, user string) string { return "MEROS_CONFIG=" + contextsFile(dir, user) }

func contextsFile(dir, user string) string { return filepath.Join(dir, "users", user, "contexts.yaml") }

// Every step replaces the process, so the caller's child is the command itself.
const enterTemplate = `#!/bin/sh
export LAB=%s NODE=%s IP=%s CGROUP_ROOT=%s
export HOME="$LAB/$NODE" WORK_DIR="$LAB/$NODE/work" PATH="$LAB/hosts/$NODE/bin:$PATH"
export MEROS_CONFIG="${MEROS_CONFIG:-$HOME/contexts.yaml}"
exec nsenter --net=%s unshare --uts --mount --propagation slave sh -ec '
	echo "$NODE" >/proc/sys/kernel/hostname
	mount -n --bind "$LAB/etc/hosts" /etc/hosts
	mount -n --bind "$LAB/etc/resolv.conf" /etc/resolv.conf
	mount -n --bind "$LAB/hosts/$NODE/boot_id" /proc/sys/kernel/random/boot_id
	cd "$HOME"
	exec "$@"' "$NODE" "$@"
`

const dropIncoming = `table ip lab {
	chain incoming {
		type filter hook prerouting priority raw; policy accept;
		iifname "eth0" tcp flags & (syn | ack) == syn drop
	}
}
`

func (h *host) create(claim *harness.Cluster, network *netns.Network) error {
	h.dir = claim.Dir
	h.space = network.Node(h.name)
	h.link = h.usualLink
	if err := network.Add(h.name, h.ip()); err != nil {
		return err
	}
	if h.dialsOut {
		if err := h.space.Do(func() error { return netns.Tool(dropIncoming, "nft", "-f", "-") }); err != nil {
			return err
		}
	}
	script := fmt.Sprintf(enterTemplate, shellword.Join(h.dir), h.name, h.ip(), h.cgroupRoot(), h.space.Path())
	err := errors.Join(
		network.Shape(h.name, h.link),
		makeDir(h.home()),
		makeDir(filepath.Join(h.dir, "hosts")),
		writeFile(enterScript(h.dir, h.name), script, 0o700),
		makeDir(h.system("bin")),
		h.newBootID(),
		h.setProgram("meros", filepath.Join(h.dir, "bin", cmp.Or(h.binary, current))))
	program := filepath.Join(h.dir, "bin", product)
	if _, missing := os.Stat(program); missing == nil {
		err = errors.Join(err, h.setProgram(product, program))
	}
	return err
}

func (h *host) newBootID() error { return writeFile(h.system("boot_id"), rand.Text()+"\n", 0o644) }

// setProgram makes a name on the host's PATH stand for a file.
func (h *host) setProgram(name, file string) error {
	link := h.system("bin", name)
	if err := os.Remove(link); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return os.Symlink(file, link)
}

func (h *host) running() bool { return h.node != nil && h.node.Running() }

func (h *host) start(command []string) error {
	cmd := exec.Command(enterScript(h.dir, h.name), command...)
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "GOTRACEBACK=all"}
	node, err := h.space.Start(cmd, h.log())
	if err != nil {
		return fmt.Errorf("start %s: %w", h.name, err)
	}
	h.node = node
	h.paused = false
	return nil
}

func (h *host) signal(s syscall.Signal) error {
	if !h.running() {
		return fmt.Errorf("%s does not run", h.name)
	}
	return h.node.Signal(s)
}

// killAll kills the node, its tasks and whatever else runs on the host.
func (h *host) killAll() error {
	err := harness.PowerOff(h.space.Path())
	if err == nil && h.running() {
		h.node.Kill()
	}
	return err
}
