package launchercore

import (
	"fmt"
	"slices"
	"strings"

	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/internal/base/jobvars"
	"github.com/meros-project/meros/offer"
)

// A KeyRequest asks the shell to set KeyVariable in a task, since the core has no source of secrets.
type KeyRequest struct {
	Task offer.TaskID
	// Attempt is the same for the members of one attempt of a group, and differs for all others.
	Attempt string
}

// placeholderIndex returns the index of a variable that a command wants filled in, or -1.
func placeholderIndex(c *offer.Command, name string) int {
	if c == nil {
		return -1
	}
	return slices.Index(c.Environment, offer.Variable{Name: name})
}

// fillVariables tells a task where the members of its unit are placed.
func (u *unit) fillVariables(t *offer.Task) {
	set := func(i int, value string) {
		t.Command = new(*t.Command)
		t.Command.Environment = slices.Clone(t.Command.Environment)
		t.Command.Environment[i].Value = value
	}
	if i := placeholderIndex(t.Command, core.HostsVariable); i >= 0 {
		hosts := make([]string, len(u.members))
		for rank, m := range u.members {
			hosts[rank] = hostFor(&m.at, t.Command)
		}
		set(i, strings.Join(hosts, ","))
	}
	if i, at := placeholderIndex(t.Command, core.LeaderVariable), &u.members[0].at; i >= 0 && len(at.Ports) > 0 {
		set(i, fmt.Sprint(reachableHost(at), ":", at.Ports[0]))
	}
}

// hostAttribute names the real host of a slave whose own host name only tells it from others there.
const hostAttribute = "meros.host"

// hostFor returns a member's entry in HostsVariable. A job of sbatch needs a different name for each slave.
func hostFor(p *core.Placed, c *offer.Command) string {
	for _, a := range p.Attributes {
		if a.Name == hostAttribute && a.Text != "" && c.Value != jobvars.SlurmAgent {
			return a.Text
		}
	}
	return p.Hostname
}

// appendKeyRequest adds the request of a task that asks for its group's key.
func (u *unit) appendKeyRequest(requests []KeyRequest, t *offer.Task) []KeyRequest {
	if placeholderIndex(t.Command, core.KeyVariable) < 0 {
		return requests
	}
	// The time keeps apart groups that use an ID one after the other, perhaps of different tenants.
	return append(requests, KeyRequest{t.ID, fmt.Sprint(u.id, "/", u.attempt, "/", u.members[0].at.Launched.UnixNano())})
}
