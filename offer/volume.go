package offer

import (
	"fmt"
	"io/fs"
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
