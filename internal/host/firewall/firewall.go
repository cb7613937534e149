// Package firewall finds host firewalls that drop forwarded packets, as Docker and ufw set them up.
// It never changes a rule.
package firewall

import (
	"context"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/meros-project/meros/internal/base/lazy"
)

// A Chain drops forwarded IPv4 packets unless one of its rules accepts them.
type Chain struct {
	Name    string // "FAMILY TABLE CHAIN"
	Program string // the iptables that manages it, and cannot list rules that nft adds; or empty
	Rules   string // of its whole table
	byRule  bool   // a rule drops everything, so that one after it has no effect
}

const iptablesChain = "ip filter FORWARD"

// Dropping returns the host's chains that drop by default. It finds none without root.
func Dropping(ctx context.Context) []Chain {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	output := func(program string, args ...string) string {
		out, _ := exec.CommandContext(ctx, program, args...).Output()
		return string(out)
	}
	ruleset := output("nft", "--terse", "list", "ruleset")
	chains := parseNft(ruleset)
	if strings.Contains(ruleset, "table ip filter ") && !slices.ContainsFunc(chains, func(c Chain) bool { return c.Name == iptablesChain }) {
		chains = append(chains, parseLegacy("iptables", output("iptables-nft", "-S"))...) // it may drop by a jump
	}
	for i, c := range chains {
		if c.Name == iptablesChain && c.Program == "" { // nft does not show all of iptables' matches
			chains[i].Program, chains[i].Rules = "iptables", c.Rules+"\n"+output("iptables-nft", "-S")
		}
	}
	// Running iptables-legacy would load its modules, so ask only if its table exists.
	if tables, _ := os.ReadFile("/proc/net/ip_tables_names"); slices.Contains(strings.Fields(string(tables)), "filter") {
		for _, program := range []string{"iptables-legacy", "iptables"} {
			if rules := output(program, "-w", "-S"); rules != "" {
				return append(chains, parseLegacy(program, rules)...)
			}
		}
	}
	return chains
}

var acceptsDNAT = lazy.Regexp(`(?m)^\s*ct status dnat (counter packets \d+ bytes \d+ )?accept|` +
	`^-A \S+ -m conntrack --ctstate \S*DNAT\S* (-m comment .*)?-j ACCEPT`)

// AllowDNAT returns the shell command that lets redirected connections, such as those to service
// ports, through the chains. It is empty if they pass already. Where it can, the command appends,
// so that the operator's restrictions, as in DOCKER-USER, still come first.
func AllowDNAT(chains []Chain) string {
	var commands []string
	for _, c := range chains {
		flag, verb := "-A", "add"
		reachable, cut := beforeDrop(c.Rules)
		if c.byRule || cut {
			flag, verb = "-I", "insert"
		}
		switch {
		case acceptsDNAT().MatchString(reachable):
		case c.Program != "":
			commands = append(commands, c.Program+" "+flag+" FORWARD -m conntrack --ctstate DNAT -j ACCEPT")
		default:
			commands = append(commands, "nft "+verb+" rule "+c.Name+" ct status dnat accept")
		}
	}
	return strings.Join(commands, " && ")
}

// beforeDrop removes from the output of iptables -S the rules of FORWARD that no packet reaches: those
// after a drop, or after a jump to a chain that only drops, such as ufw-reject-forward.
func beforeDrop(rules string) (reachable string, cut bool) {
	start := strings.Index(rules, "-P FORWARD ") // nft's listing of the same rules may come first
	if start < 0 {
		return rules, false
	}
	drops := func(rule string) bool {
		return strings.HasPrefix(rule, "-j DROP") || strings.HasPrefix(rule, "-j REJECT")
	}
	var kept strings.Builder
	for line := range strings.Lines(rules[start:]) {
		rule, forward := strings.CutPrefix(strings.TrimSpace(line), "-A FORWARD ")
		if target, jumps := strings.CutPrefix(rule, "-j "); forward && jumps {
			_, first, _ := strings.Cut(rules, "\n-A "+target+" ")
			cut = cut || drops(rule) || drops(first)
		}
		if !forward || !cut {
			kept.WriteString(line)
		}
	}
	if !cut {
		return rules, false
	}
	return kept.String(), true
}

// parseNft reads the output of nft list ruleset.
func parseNft(ruleset string) (chains []Chain) {
	for _, table := range strings.Split("\n"+ruleset, "\ntable ")[1:] {
		header := strings.Fields(table)
		if len(header) < 2 || header[0] != "ip" && header[0] != "inet" {
			continue
		}
		for _, chain := range strings.Split(table, "\n\tchain ")[1:] {
			byRule := slices.ContainsFunc(strings.Split(chain, "\n"), dropsAll)
			if strings.Contains(chain, " hook forward ") && (byRule || strings.Contains(chain, "policy drop;")) {
				chains = append(chains, Chain{Name: header[0] + " " + header[1] + " " + strings.Fields(chain)[0], Rules: table, byRule: byRule})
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

// parseLegacy reads the output of iptables -S.
func parseLegacy(program, rules string) []Chain {
	_, byRule := beforeDrop(rules)
	if !byRule && !strings.Contains(rules, "-P FORWARD DROP") {
		return nil
	}
	return []Chain{{Name: iptablesChain, Program: program, Rules: rules, byRule: byRule}}
}
