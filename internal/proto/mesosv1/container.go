package mesosv1

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"strings"

	"github.com/meros-project/meros/internal/base/dockerparam"
	"github.com/meros-project/meros/internal/core/offercheck"
	"github.com/meros-project/meros/offer"
)

// A container is what a ContainerInfo says.
type container struct {
	image    *offer.Image
	network  offer.Network
	ports    []offer.PortMapping
	volumes  []offer.Volume
	hostname string
	streams  *offer.Streams
	apart    bool // has limits of its own, in a group
}

// bridges are the names by which clients ask for the network behind the slave's machine. Slaves have no others.
var bridges = map[string]bool{"mesos-bridge": true, "bridge": true}

// dockerDefault is Docker's other name for its bridge. mesos-compose sends it in every network mode.
const dockerDefault = "default"

// readContainer takes what a container is to be like; one of Docker's is run like the others. Group names what is shared by the members of a group.
func readContainer(c *ContainerInfo, group string) (out container, err error) {
	if c == nil {
		return out, nil
	}
	out.hostname = c.GetHostname()
	switch c.GetType() {
	case ContainerInfo_DOCKER:
		err = out.readDocker(c.GetDocker(), c.GetNetworkInfos())
	case ContainerInfo_MESOS:
		err = out.readImage(c.GetMesos().GetImage())
	}
	if err == nil {
		err = out.readNetworks(c.GetNetworkInfos(), c.GetType() == ContainerInfo_DOCKER)
	}
	if err == nil {
		err = out.readLinux(c)
	}
	for i, v := range c.GetVolumes() {
		if err != nil {
			break
		}
		var volume offer.Volume
		if volume, err = readVolume(v, group); err != nil {
			err = fmt.Errorf("volumes[%d].%w", i, err)
		}
		out.volumes = append(out.volumes, volume)
	}
	if t := c.GetTtyInfo(); t != nil {
		out.streams = &offer.Streams{Stdin: true, Terminal: &offer.TerminalSize{Rows: 24, Columns: 80}}
		if w := t.GetWindowSize(); w != nil {
			out.streams.Terminal = &offer.TerminalSize{Rows: uint16(min(w.GetRows(), 1<<16-1)), Columns: uint16(min(w.GetColumns(), 1<<16-1))}
		}
	}
	if err != nil {
		return out, fmt.Errorf("container.%w", err)
	}
	return out, nil
}

func (out *container) readDocker(d *ContainerInfo_DockerInfo, networks []*NetworkInfo) (err error) {
	namesBridge := len(networks) > 0 && (bridges[networks[0].GetName()] || networks[0].GetName() == dockerDefault)
	switch {
	case d.GetPrivileged():
		return errors.New("docker.privileged: is set (allowed: false)")
	case d.GetNetwork() == ContainerInfo_DockerInfo_USER && !namesBridge:
		return errors.New("docker.network USER: user-defined networks are not supported (allowed: HOST, BRIDGE, NONE)")
	}
	for i, p := range d.GetParameters() {
		if !dockerparam.IsDefault(p.GetKey(), p.GetValue()) {
			return fmt.Errorf("docker.parameters[%d] %.80q: slaves do not use Docker (allowed: %s)", i, p.GetKey()+"="+p.GetValue(), dockerparam.Defaults)
		}
	}
	out.image = &offer.Image{Reference: offercheck.DockerReference(d.GetImage())}
	out.network = map[ContainerInfo_DockerInfo_Network]offer.Network{ContainerInfo_DockerInfo_BRIDGE: offer.NetworkBridge,
		ContainerInfo_DockerInfo_USER: offer.NetworkBridge, ContainerInfo_DockerInfo_NONE: offer.NetworkNone}[d.GetNetwork()]
	for i, p := range d.GetPortMappings() {
		if err = out.lead(p.GetHostPort(), p.GetContainerPort(), p.GetProtocol()); err != nil {
			return fmt.Errorf("docker.port_mappings[%d].%w", i, err)
		}
	}
	return nil
}

func (out *container) readImage(i *Image) error {
	switch {
	case i == nil:
		return nil
	case i.GetType() != Image_DOCKER:
		return fmt.Errorf("mesos.image.type %s: is not supported (allowed: DOCKER)", i.GetType())
	case i.GetDocker().GetConfig() != nil:
		return errors.New("mesos.image.docker.config: is set (allowed: none, slaves have their own credentials for registries)")
	}
	out.image = &offer.Image{Reference: offercheck.DockerReference(i.GetDocker().GetName())}
	return nil
}

// readNetworks takes at most one network. One without a name is the machine's.
func (out *container) readNetworks(list []*NetworkInfo, docker bool) error {
	if len(list) > 1 {
		return fmt.Errorf("network_infos: %d of them (allowed: one)", len(list))
	}
	for _, n := range list {
		switch {
		case bridges[n.GetName()]:
			out.network = offer.NetworkBridge
		case docker && n.GetName() == dockerDefault: // docker.network decides
		case n.GetName() != "":
			return fmt.Errorf("network_infos[0].name %.60q: slaves have no such network (allowed: mesos-bridge, or none for the machine's own)", n.GetName())
		}
		for i, p := range n.GetPortMappings() {
			if err := out.lead(p.GetHostPort(), p.GetContainerPort(), p.GetProtocol()); err != nil {
				return fmt.Errorf("network_infos[0].port_mappings[%d].%w", i, err)
			}
		}
	}
	return nil
}

func (out *container) lead(host, inside uint32, protocol string) error {
	udp := strings.EqualFold(protocol, "udp")
	switch {
	case host > 65535 || inside > 65535:
		return fmt.Errorf("host_port %d, container_port %d: are not valid ports (allowed: 1 to 65535)", host, inside)
	case protocol != "" && !udp && !strings.EqualFold(protocol, "tcp"):
		return fmt.Errorf("protocol %.60q: cannot be forwarded (allowed: tcp, udp)", protocol)
	}
	out.ports = append(out.ports, offer.PortMapping{Host: uint16(host), Container: uint16(inside), UDP: udp})
	return nil
}

// readLinux refuses what slaves do for all tasks alike.
func (out *container) readLinux(c *ContainerInfo) error {
	l := c.GetLinuxInfo()
	out.apart = l != nil && l.ShareCgroups != nil && !l.GetShareCgroups()
	const alike = "is set (allowed: none, slaves treat all tasks alike)"
	switch {
	case l.GetCapabilityInfo() != nil || l.GetBoundingCapabilities() != nil || l.GetEffectiveCapabilities() != nil:
		return errors.New("linux_info.effective_capabilities: " + alike)
	case l.GetSeccomp() != nil:
		return errors.New("linux_info.seccomp: " + alike)
	case l.GetSharePidNamespace():
		return errors.New("linux_info.share_pid_namespace: is set (allowed: false)")
	case l.GetIpcMode() == LinuxInfo_SHARE_PARENT || l.GetShmSize() != 0:
		return errors.New("linux_info.ipc_mode: SHARE_PARENT or a shm_size is set (allowed: PRIVATE)")
	case len(c.GetRlimitInfo().GetRlimits()) > 0:
		return errors.New("rlimit_info: " + alike)
	}
	return nil
}

func readVolume(v *Volume, group string) (offer.Volume, error) {
	out := offer.Volume{ContainerPath: v.GetContainerPath(), ReadOnly: v.GetMode() == Volume_RO}
	path, source := v.GetHostPath(), v.GetSource()
	switch source.GetType() {
	case Volume_Source_UNKNOWN:
		if v.GetImage() != nil || source != nil {
			return out, errors.New("source: has no type, or there is an image (allowed: host_path, or a source with its type)")
		}
	case Volume_Source_HOST_PATH:
		path = source.GetHostPath().GetPath()
		if m := source.GetHostPath().GetMountPropagation().GetMode(); m == MountPropagation_BIDIRECTIONAL {
			return out, errors.New("source.host_path.mount_propagation: is BIDIRECTIONAL (allowed: none)")
		}
	case Volume_Source_SANDBOX_PATH:
		out.SandboxPath = source.GetSandboxPath().GetPath()
		if source.GetSandboxPath().GetType() == Volume_Source_SandboxPath_PARENT {
			if group == "" {
				return out, errors.New("source.sandbox_path.type PARENT: the task is in no group")
			}
			sum := sha256.Sum256([]byte(group + "/" + out.SandboxPath))
			out.SandboxPath, out.Shared = "", hex.EncodeToString(sum[:16])
		}
		return out, nil
	case Volume_Source_SECRET:
		if source.GetSecret().GetType() != Secret_VALUE {
			return out, errors.New("source.secret.type: is not VALUE (allowed: VALUE; stored secrets are not available through this API)")
		}
		out.Secret, out.ReadOnly = source.GetSecret().GetValue().GetData(), true
		return out, nil
	default:
		return out, fmt.Errorf("source.type %s: volume drivers are not supported (allowed: HOST_PATH, SANDBOX_PATH, SECRET)", source.GetType())
	}
	if strings.HasPrefix(path, "/") {
		out.HostPath = path
	} else {
		out.SandboxPath = path // so it is with Mesos
	}
	return out, nil
}
