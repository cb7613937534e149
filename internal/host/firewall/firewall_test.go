package firewall

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const firewalld = `table inet firewalld {
	chain filter_INPUT {
		type filter hook input priority filter + 10; policy drop;
	}

	chain filter_FORWARD {
		type filter hook forward priority filter + 10; policy accept;
		ct state invalid drop
		counter packets 0 bytes 0 reject with icmpx admin-prohibited
	}
}
table ip6 filter {
	chain FORWARD {
		type filter hook forward priority filter; policy drop;
	}
}
`

func TestAllowDNAT(t *testing.T) {
	with := func(old, rule string) string { return AllowDNAT(parseNft(strings.Replace(firewalld, old, rule, 1))) }
	require.Equal(t, "nft insert rule inet firewalld filter_FORWARD ct status dnat accept", with("", ""))
	require.Empty(t, with("counter", "tcp dport 25 counter"))
	require.Empty(t, with("ct state invalid drop", "ct status dnat accept"))
	require.NotEmpty(t, with("ct state invalid drop", "oifname mb-test ct status dnat accept"))
	const rule = "-A FORWARD -m conntrack --ctstate DNAT -j ACCEPT"
	require.Equal(t, "iptables "+rule, AllowDNAT(parseLegacy("iptables", "-P FORWARD DROP\n")))
	require.Empty(t, AllowDNAT(parseLegacy("iptables", "-P FORWARD DROP\n"+rule)))
	require.Empty(t, parseLegacy("iptables", "-P INPUT DROP\n-P FORWARD ACCEPT\n"))
	const ufw = "-P FORWARD ACCEPT\n-A FORWARD -j ufw-reject-forward\n" + rule + "\n-A ufw-reject-forward -j REJECT\n"
	require.Contains(t, AllowDNAT(parseLegacy("iptables", ufw)), "-I FORWARD")
	require.Empty(t, AllowDNAT(parseLegacy("iptables", strings.Replace(ufw, "\n", "\n"+rule+"\n", 1))))
}

func FuzzParseNft(f *testing.F) {
	f.Add(firewalld)
	f.Fuzz(func(t *testing.T, ruleset string) {
		for _, chain := range append(parseNft(ruleset), parseLegacy("iptables", "-P FORWARD "+ruleset)...) {
			require.Len(t, strings.Fields(chain.Name), 3)
		}
	})
}
