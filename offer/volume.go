package offer

import (
	"fmt"
	"io/fs"
	"strings"

	"github.com/meros-project/meros/internal/base/fielderr"
)

// A Network is a container's network mode.
type Network uint8

const (
	// NetworkHost shares the network of the slave's host.
	NetworkHost Network = iota
	// NetworkNone is a private network with only a loopback interface.
	NetworkNone
	// NetworkBridge is a private network behind NAT on the host. Task.Ports forwards host ports to
	// it. Only slaves with a bridge support it.
	NetworkBridge
)

var networkNames = [...]string{"HOST", "NONE", "BRIDGE"}

// String returns the network's name: "HOST", "NONE" or "BRIDGE".
func (n Network) String() string {
	if int(n) < len(networkNames) {
		return networkNames[n]
	}
	return fmt.Sprintf("Network(%d)", uint8(n))
}

// A PortMapping forwards a host port to a container with NetworkBridge. Mesos:
// NetworkInfo.PortMapping.
type PortMapping struct {
	Host      uint16 // one of the task's own ports, as of its Resources
	Container uint16 // where the task listens
	UDP       bool   // else TCP
}

// MaxPortMappings is how many port mappings a task may have.
const MaxPortMappings = 256

// ValidatePorts checks the port mappings of a task; the error names the field, the value and what is allowed.
func ValidatePorts(t *Task) error {
	switch {
	case len(t.Ports) == 0:
		return nil
	case t.Network != NetworkBridge:
		return fielderr.New("ports", "%d of them with the network %s (allowed: only with %s)", len(t.Ports), t.Network, NetworkBridge)
	case len(t.Ports) > MaxPortMappings:
		return fielderr.New("ports", "%d of them (allowed: at most %d)", len(t.Ports), MaxPortMappings)
	}
	own := t.Resources.Ports()
	for i, p := range t.Ports {
		switch {
		case p.Container == 0:
			return fielderr.In("ports", i, fielderr.New("container", "is 0 (allowed: 1 to 65535)"))
		case !own.Has(uint64(p.Host)):
			return fielderr.In("ports", i, fielderr.New("host", "%d is not a port of the task (allowed: those among its resources)", p.Host))
		}
		for j, q := range t.Ports[:i] {
			if q.Host == p.Host && q.UDP == p.UDP {
				return fielderr.In("ports", i, fielderr.New("host", "%d is already mapped by ports[%d]", p.Host, j))
			}
		}
	}
	return nil
}

// A Volume is a mount in a container. Exactly one of HostPath, SandboxPath, Shared and Secret is
// set. Persistent volumes are resources instead. Mesos: Volume.
type Volume struct {
	// ContainerPath is the mount point: absolute, or relative to the sandbox. Missing directories
	// are created, except for an absolute path in a container without an image.
	ContainerPath string
	// ReadOnly keeps the container from writing to it. A secret always is.
	ReadOnly bool
	// HostPath is the absolute path of a file or directory on the host. The slave's configuration
	// says which are allowed.
	HostPath string
	// HostRoot is HostPath or a directory above it, out of which no symbolic link may lead. It only
	// narrows what the slave allows. The access policy's host_paths replace it.
	HostRoot string `json:",omitzero"`
	// SandboxPath is a path in the container's sandbox; a directory is created if it is missing.
	SandboxPath string
	// Shared names a directory that a framework's containers on one slave share, such as the members
	// of a group; see ValidateID. It belongs to the first container's user and is kept as long as
	// sandboxes are. Each container may fill it up to its own disk limit.
	Shared string
	// Persistent is the ID of a persistent volume on the slave that is reserved for the task's role
	// and that another task holds, as in a pod. The mount does not keep it from being destroyed.
	Persistent string
	// Secret is the content of a file. It is kept in memory, and never swapped out if the kernel can
	// promise that.
	Secret Secret
	// Owner is the secret file's owner as the container sees it: "UID" or "UID:GID". Defaults to the
	// task's user and group.
	Owner string
	// Mode is the secret file's permission bits. Defaults to 0o400.
	Mode fs.FileMode
}

// A Secret is confidential content that travels inline, with the task. It is never formatted, and
// Meros never stores it: a task that has not started when its slave or durable launcher restarts
// fails. Task.Secrets has no such limit.
type Secret []byte

// String hides the content.
func (s Secret) String() string { return fmt.Sprintf("(%d bytes)", len(s)) }

// Format hides the content whatever the verb.
func (s Secret) Format(f fmt.State, _ rune) { _, _ = fmt.Fprint(f, s.String()) }

// The limits of Volumes.
const (
	MaxVolumes = 64       // of one container
	MaxPath    = 4096     // bytes of a path
	MaxSecret  = 64 << 10 // bytes of a Secret
)

// ValidateContainer checks untrusted container settings. The error names the field, the value and
// what is allowed. It does not check that a slave supports them.
func ValidateContainer(image *Image, network Network, volumes []Volume) error {
	if err := ValidateImage(image); err != nil {
		return err
	}
	if int(network) >= len(networkNames) {
		return fielderr.New("network", "%d (allowed: %s)", network, strings.Join(networkNames[:], ", "))
	}
	if len(volumes) > MaxVolumes {
		return fielderr.New("volumes", "%d of them (allowed: at most %d)", len(volumes), MaxVolumes)
	}
	for i := range volumes {
		if err := volumes[i].validate(); err != nil {
			return fielderr.In("volumes", i, err)
		}
		for j := range volumes[:i] {
			if overlap(volumes[j].ContainerPath, volumes[i].ContainerPath) {
				return fielderr.In("volumes", i, fielderr.Value("containerPath", "%.80q: overlaps that of volumes[%d] (allowed: a path apart from the others)",
					volumes[i].ContainerPath, j))
			}
		}
	}
	return nil
}

func (v *Volume) validate() error {
	if why := checkPath(v.ContainerPath); why != "" {
		return fielderr.Value("containerPath", "%.80q: %s", v.ContainerPath, why)
	}
	for _, taken := range [...]string{"/proc", "/sys", "/dev", "/", "stdout", "stderr"} {
		if v.ContainerPath == taken || taken != "/" && strings.HasPrefix(v.ContainerPath, taken+"/") {
			return fielderr.Value("containerPath", "%.80q: is %s or lies in it (allowed: a path that the slave does not need)", v.ContainerPath, taken)
		}
	}
	kinds := 0
	for _, set := range [...]bool{v.HostPath != "", v.SandboxPath != "", v.Shared != "", v.Persistent != "", len(v.Secret) > 0} {
		if set {
			kinds++
		}
	}
	switch {
	case kinds != 1:
		return fielderr.New("hostPath", "%d of hostPath, sandboxPath, shared, persistent and secret are set (allowed: exactly one)", kinds)
	case len(v.Secret) > MaxSecret:
		return fielderr.New("secret", "has %d bytes (allowed: at most %d)", len(v.Secret), MaxSecret)
	case v.HostPath != "" && v.HostPath != "/":
		if why := checkPath(v.HostPath); why != "" {
			return fielderr.Value("hostPath", "%.80q: %s", v.HostPath, why)
		}
	case v.Shared != "":
		if err := ValidateID("shared", v.Shared); err != nil {
			return err
		}
	case v.Persistent != "":
		if err := ValidateID("persistent", v.Persistent); err != nil {
			return err
		}
	case v.SandboxPath != "":
		if why := checkSandboxName(v.SandboxPath); why != "" {
			return fielderr.Value("sandboxPath", "%.80q: %s", v.SandboxPath, why)
		}
	}
	if v.HostPath != "" && v.HostPath[0] != '/' {
		return fielderr.Value("hostPath", "%.80q: is relative (allowed: an absolute path)", v.HostPath)
	}
	if v.SandboxPath != "" && overlap(v.SandboxPath, v.ContainerPath) {
		return fielderr.Value("sandboxPath", "%.80q: overlaps containerPath %.80q", v.SandboxPath, v.ContainerPath)
	}
	return v.validateOwnership()
}

// checkPath says what is wrong with an absolute or relative path.
func checkPath(path string) string {
	switch {
	case path == "":
		return "is empty (allowed: a path)"
	case len(path) > MaxPath:
		return fmt.Sprintf("has %d bytes (allowed: at most %d)", len(path), MaxPath)
	case hasControl(path):
		return "contains a control character"
	}
	for part := range strings.SplitSeq(strings.TrimPrefix(path, "/"), "/") {
		if part == "" && path != "/" || part == "." || part == ".." || len(part) > 255 {
			return "is not plain (allowed: names of at most 255 bytes with single slashes between them, none of them '.' or '..')"
		}
	}
	return ""
}

// overlap reports whether two paths are the same or one lies in the other.
func overlap(a, b string) bool {
	return a == b || strings.HasPrefix(a, b+"/") || strings.HasPrefix(b, a+"/")
}
