package work

import (
	"cmp"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/internal/cli/cmdutil"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

const maxRunPorts = 64

// parsePublish reads [HOST:]PORT[/tcp|/udp]. Host is zero for any port.
func parsePublish(text string) (offer.PortMapping, error) {
	ports, protocol, given := strings.Cut(strings.ToLower(text), "/")
	var numbers []uint16
	for part := range strings.SplitSeq(ports, ":") {
		n, _ := strconv.ParseUint(part, 10, 32) // zero unless it is a number
		if n > 65535 {
			n = 0
		}
		numbers = append(numbers, uint16(n))
	}
	if len(numbers) > 2 || slices.Contains(numbers, 0) || given && protocol != "tcp" && protocol != "udp" {
		return offer.PortMapping{}, cmdutil.BadFlag("publish", text, "must be [HOST:]PORT[/tcp|/udp] with ports from 1 to 65535, as in 31080:80")
	}
	m := offer.PortMapping{Container: numbers[len(numbers)-1], UDP: protocol == "udp"}
	if len(numbers) == 2 {
		m.Host = numbers[0]
	}
	return m, nil
}

// publishPorts makes the task ask for the host ports of --publish, and returns the mappings.
func (f *runFlags) publishPorts(spec *launcher.Task) (mappings []offer.PortMapping, err error) {
	if len(f.publish) > maxRunPorts {
		return nil, cmdutil.Usagef("--publish is given %d times: at most %d are allowed", len(f.publish), maxRunPorts)
	}
	var fixed resource.Ranges
	for _, text := range f.publish {
		m, err := parsePublish(text)
		switch {
		case err != nil:
			return nil, err
		case spec.Task.Network != offer.NetworkBridge:
			return nil, cmdutil.BadFlag("publish", text, "needs --network bridge, which is the default with it")
		case m.Host == 0:
			spec.Ports++
		case slices.ContainsFunc(mappings, func(other offer.PortMapping) bool { return other.Host == m.Host && other.UDP == m.UDP }):
			return nil, cmdutil.BadFlag("publish", text, "must not repeat a host port")
		default:
			fixed = append(fixed, resource.Range{Begin: uint64(m.Host), End: uint64(m.Host)})
		}
		mappings = append(mappings, m)
	}
	if len(fixed) > 0 {
		spec.Task.Resources = spec.Task.Resources.Add(resource.Resources{resource.NewRanges(resource.Ports, fixed.Normalize()...)})
	}
	return mappings, nil
}

// announcePorts says where a copy that has started is reached.
func (j *runJob) announcePorts(task offer.TaskID, at launcher.Placed) {
	host, _, _ := net.SplitHostPort(at.Address)
	for _, m := range at.Mappings(j.task.Task.Ports) {
		port := fmt.Sprint(m.Container)
		if m.UDP {
			port += "/udp"
		}
		j.noticef("port %s of %s is published at %s", port, j.subject(task), net.JoinHostPort(cmp.Or(host, at.Hostname), fmt.Sprint(m.Host)))
	}
}
