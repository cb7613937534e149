package bridge

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/meros-project/meros/internal/host/firewall"
	"github.com/meros-project/meros/isolation"
)

var _ isolation.Lacker = (*isolator)(nil)

// Lacks reports host firewalls that drop forwarded packets, with the commands that open them. An
// accept in the slave's own table cannot override another table's drop, and the slave does not edit
// the operator's rules.
func (i *isolator) Lacks() (lacks []string) {
	const problem = "the host's firewall (%s) drops forwarded packets, so containers on the bridge reach no other host and no other host reaches them; allow them with: %s"
	for _, chain := range i.blockingChains() {
		lacks = append(lacks, fmt.Sprintf(problem, "chain "+chain.Name, openCommands(chain, i.link)))
	}
	return lacks
}

// FirewallCommands returns only the commands of Lacks.
func (i *isolator) FirewallCommands() (commands []string) {
	for _, chain := range i.blockingChains() {
		commands = append(commands, openCommands(chain, i.link))
	}
	return commands
}

// blockingChains takes a table that mentions the bridge to allow it.
func (i *isolator) blockingChains() []firewall.Chain {
	ours := []string{i.link, "mb-*", "mb-+", i.cfg.Subnet.String()}
	return slices.DeleteFunc(firewall.Dropping(context.Background()), func(chain firewall.Chain) bool {
		return slices.ContainsFunc(ours, func(word string) bool { return strings.Contains(chain.Rules, word) })
	})
}

func iptablesCommands(program, link string) string {
	return fmt.Sprintf("%[1]s -I FORWARD -i %[2]s -j ACCEPT && %[1]s -I FORWARD -o %[2]s -m conntrack --ctstate RELATED,ESTABLISHED,DNAT -j ACCEPT", program, link)
}

// openCommands returns the commands that let the bridge's own connections and its mapped ports pass.
func openCommands(chain firewall.Chain, link string) string {
	switch {
	case chain.Program != "":
		return iptablesCommands(chain.Program, link)
	case strings.HasPrefix(chain.Name, "inet firewalld "):
		return "firewall-cmd --zone=trusted --add-interface=" + link
	}
	return fmt.Sprintf("nft insert rule %[1]s iifname %[2]s accept && nft insert rule %[1]s oifname %[2]s ct state established,related accept && "+
		"nft insert rule %[1]s oifname %[2]s ct status dnat accept", chain.Name, link)
}
