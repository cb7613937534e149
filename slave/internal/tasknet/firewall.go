package tasknet

import (
	"context"
	"strings"
	"time"

	"github.com/meros-project/meros/internal/base/retry"
	"github.com/meros-project/meros/internal/host/firewall"
	"github.com/meros-project/meros/offer"
)

const firewallCheckEvery = 15 * time.Second

// WatchFirewall lists a problem while the host's firewall blocks service ports or the bridge. It
// keeps looking, because Docker may start after the slave.
func (n *Network) WatchFirewall(ctx context.Context) {
	server := n.discovery.server
	bridge, _ := n.bridge.(interface{ FirewallCommands() []string })
	for last := ""; ctx.Err() == nil && (server != nil || bridge != nil); {
		var commands []string
		wait := time.Second
		if server != nil && server.ForwardsPorts() {
			wait = firewallCheckEvery
			if command := firewall.AllowDNAT(firewall.Dropping(ctx)); command != "" {
				commands = append(commands, command)
			}
		}
		if bridge != nil {
			wait = firewallCheckEvery
			commands = append(commands, bridge.FirewallCommands()...)
		}
		fix := strings.Join(commands, " && ")
		switch fix {
		case last:
		case "":
			n.env.Report.ClearProblem("slave-firewall")
		default:
			n.env.Log.Warn("the host's firewall drops forwarded packets of service ports or the bridge", "fix", fix)
			advice := "On its host, run: " + fix
			if len(advice) > offer.MaxProblemText { // a part of a command could open too much
				advice = "Run the commands in its log."
			}
			n.env.Report.SetProblem(offer.Problem{Code: "slave-firewall", Severity: offer.SeverityWarning,
				Message: "has a firewall that drops forwarded packets, which blocks its service ports or its bridge",
				Advice:  advice})
		}
		last = fix
		retry.Sleep(ctx, wait)
	}
}
