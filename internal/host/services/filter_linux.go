package services

import (
	"errors"
	"os"
	"strings"

	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"
)

// findCgroups returns where the cgroup v2 hierarchy is mounted, by which the filter tells tasks apart.
func findCgroups() (string, error) {
	mounts, err := os.ReadFile("/proc/self/mounts")
	if err != nil {
		return "", err
	}
	for line := range strings.Lines(string(mounts)) {
		var st unix.Statfs_t // a later mount may hide this one
		if f := strings.Fields(line); len(f) > 3 && f[2] == "cgroup2" && strings.HasPrefix(f[3], "rw") && unix.Statfs(f[1], &st) == nil && st.Type == unix.CGROUP2_SUPER_MAGIC {
			return f[1], nil
		}
	}
	return "", errors.New("no cgroup v2 hierarchy is mounted for writing")
}

// hasFilterRules is false if one of the filter's tables is missing or was flushed.
func hasFilterRules(table string, bridge bool) bool {
	return hasRules(unix.NFPROTO_INET, table, "input_second") && (!bridge || hasRules(unix.NFPROTO_BRIDGE, table, "between"))
}

func hasRules(family uint8, table, chain string) bool {
	request := nl.NewNetlinkRequest(unix.NFNL_SUBSYS_NFTABLES<<8|unix.NFT_MSG_GETRULE, unix.NLM_F_DUMP)
	request.AddData(&nl.Nfgenmsg{NfgenFamily: family})
	request.AddData(nl.NewRtAttr(unix.NFTA_RULE_TABLE, nl.ZeroTerminated(table)))
	request.AddData(nl.NewRtAttr(unix.NFTA_RULE_CHAIN, nl.ZeroTerminated(chain)))
	rules, err := request.Execute(unix.NETLINK_NETFILTER, 0)
	return len(rules) > 0 || err != nil && !errors.Is(err, unix.ENOENT) // other errors prove nothing
}
