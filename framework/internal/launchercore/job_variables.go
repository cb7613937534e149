package launchercore

import (
	"slices"
	"strconv"
	"strings"

	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// describeJob tells a command about its job, if that is stored or the command asks for HostsVariable.
// The command's own variables keep their values and their positions.
func (m *member) describeJob(t *offer.Task) {
	u := m.unit
	if t.Command == nil || !u.gated && placeholderIndex(t.Command, core.HostsVariable) < 0 {
		return
	}
	own := t.Command.Environment
	all := append(make([]offer.Variable, 0, len(own)+10), own...)
	add := func(name, value string) {
		if !slices.ContainsFunc(own, func(v offer.Variable) bool { return v.Name == name }) {
			all = append(all, offer.Variable{Name: name, Value: value})
		}
	}
	add("MEROS_JOB_ID", u.id)
	add("MEROS_ATTEMPT", strconv.Itoa(u.attempt))
	add("MEROS_CPUS", t.Resources.Scalar(resource.CPUs).String())
	add("MEROS_MEM", t.Resources.Scalar(resource.Mem).String())
	var hosts []string
	localRank, localCount, seen := 0, 0, map[string]bool{}
	for _, other := range u.members {
		if other == m {
			localRank = localCount
		}
		host := other.at.Hostname
		if host == m.at.Hostname {
			localCount++
		}
		if !seen[host] {
			hosts, seen[host] = append(hosts, host), true
		}
	}
	add("MEROS_LOCAL_RANK", strconv.Itoa(localRank))
	add("MEROS_LOCAL_COUNT", strconv.Itoa(localCount))
	add("MEROS_HOST_RANK", strconv.Itoa(slices.Index(hosts, m.at.Hostname)))
	add("MEROS_HOST_COUNT", strconv.Itoa(len(hosts)))
	if head := &u.members[0].at; len(head.Ports) > 0 {
		add("MEROS_HEAD_HOST", strings.Trim(reachableHost(head), "[]"))
		add("MEROS_HEAD_PORT", strconv.FormatUint(head.Ports[0], 10))
	}
	t.Command = new(*t.Command)
	t.Command.Environment = all
}

// reachableHost returns the host of the slave's address, or its name if that stands for all.
func reachableHost(p *core.Placed) string {
	host := p.Address[:max(strings.LastIndexByte(p.Address, ':'), 0)]
	if host == "" || host == "0.0.0.0" || host == "[::]" {
		return p.Hostname
	}
	return host
}
