package bridge

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/meros-project/meros/isolation"
)

var _ isolation.Lacker = (*isolator)(nil)

// Lacks reports host firewalls that drop forwarded packets, with the commands that open them. An
// accept in the slave's own table cannot override another table's drop, and the slave does not edit
// the operator's rules.
func (i *isolator) Lacks() (lacks []string) {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	ours := []string{i.link, "mb-*", "mb-+", i.cfg.Subnet.String()}
	const problem = "the host's firewall (%s) drops forwarded packets, so containers on the bridge reach no other host and no other host reaches them; allow them with: %s"
	if ruleset, err := exec.CommandContext(ctx, "nft", "--terse", "list", "ruleset").Output(); err == nil {
		for _, chain := range droppingChains(string(ruleset), ours) {
			lacks = append(lacks, fmt.Sprintf(problem, "chain "+chain, openCommands(chain, i.link)))
		}
	}
	// Running iptables-legacy would load its modules, so ask only if its table exists.
	if tables, _ := os.ReadFile("/proc/net/ip_tables_names"); slices.Contains(strings.Fields(string(tables)), "filter") {
		for _, program := range []string{"iptables-legacy", "iptables"} {
			if rules, err := exec.CommandContext(ctx, program, "-w", "-S").Output(); err == nil {
				if legacyDrops(string(rules), ours) {
					lacks = append(lacks, fmt.Sprintf(problem, program, iptablesCommands(program, i.link)))
				}
				break
			}
		}
	}
	return lacks
}

func iptablesCommands(program, link string) string {
	return fmt.Sprintf("%[1]s -I FORWARD -i %[2]s -j ACCEPT && %[1]s -I FORWARD -o %[2]s -m conntrack --ctstate RELATED,ESTABLISHED,DNAT -j ACCEPT", program, link)
}

// openCommands returns the commands that let the bridge's own connections and its mapped ports pass.
func openCommands(chain, link string) string {
	switch {
	case chain == "ip filter FORWARD": // iptables manages it, and cannot list rules that nft adds
		return iptablesCommands("iptables", link)
	case strings.HasPrefix(chain, "inet firewalld "):
		return "firewall-cmd --zone=trusted --add-interface=" + link
	}
	return fmt.Sprintf("nft insert rule %[1]s iifname %[2]s accept && nft insert rule %[1]s oifname %[2]s ct state established,related accept && "+
		"nft insert rule %[1]s oifname %[2]s ct status dnat accept", chain, link)
}

// droppingChains reads the output of nft list ruleset. It returns "FAMILY TABLE CHAIN" for each chain
// that drops IPv4 forwarding by default. A table that mentions one of ours is taken to allow the bridge.
func droppingChains(ruleset string, ours []string) (chains []string) {
	for _, table := range strings.Split("\n"+ruleset, "\ntable ")[1:] {
		header := strings.Fields(table)
		if len(header) < 2 || header[0] != "ip" && header[0] != "inet" || mentions(table, ours) {
			continue
		}
		for _, chain := range strings.Split(table, "\n\tchain ")[1:] {
			if strings.Contains(chain, " hook forward ") && (strings.Contains(chain, "policy drop;") || slices.ContainsFunc(strings.Split(chain, "\n"), dropsAll)) {
				chains = append(chains, header[0]+" "+header[1]+" "+strings.Fields(chain)[0])
			}
		}
	}
	return chains
}

// dropsAll reports whether a rule drops or rejects without a condition.
func dropsAll(rule string) bool {
	words := strings.Fields(rule)
	if len(words) > 5 && words[0] == "counter" { // counter packets N bytes N
		words = words[5:]
	}
	return len(words) > 0 && (words[0] == "drop" || words[0] == "reject")
}

// legacyDrops is droppingChains for the output of iptables -S.
func legacyDrops(rules string, ours []string) bool {
	return mentions(rules, []string{"-P FORWARD DROP", "-A FORWARD -j DROP", "-A FORWARD -j REJECT"}) && !mentions(rules, ours)
}

func mentions(text string, words []string) bool {
	return slices.ContainsFunc(words, func(w string) bool { return strings.Contains(text, w) })
}
