package server

import (
	"cmp"
	"net/netip"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/meros-project/meros/internal/cli/cmdutil"
	"github.com/meros-project/meros/internal/host/services"
	"github.com/meros-project/meros/slave"
)

// discoveryFlags configure how a slave serves the names of services.
type discoveryFlags struct {
	mode, byDefault string
	dns, subnet     string
	resolvers       []string
}

func (f *discoveryFlags) add(cmd *cobra.Command, mode, dns string) {
	f.byDefault = mode
	flags := cmd.Flags()
	flags.StringVar(&f.mode, "discovery", "", "`MODE` of serving names such as db.shop.meros and service ports: on, off, or auto for on where the host\n"+
		"allows it; needs Linux, root and nftables; by default $MEROS_DISCOVERY, or "+mode)
	flags.StringVar(&f.dns, "dns", dns, "`IP:PORT` at which to answer DNS queries; other hosts get answers for cluster names only")
	flags.StringSliceVar(&f.resolvers, "dns-resolver", nil, "comma-separated `IP[:PORT]` of the resolvers for other names; by default those in /etc/resolv.conf")
	flags.StringVar(&f.subnet, "discovery-subnet", "", "unused IPv4 `SUBNET` for the virtual IPs of names; by default a free /20 of 198.18.0.0/15")
}

// allServiceAddresses reads the flag --service-addresses.
func allServiceAddresses(flag string) (bool, error) {
	mode := cmp.Or(flag, os.Getenv("MEROS_SERVICE_ADDRESSES"), "listen")
	switch strings.ToLower(mode) {
	case "listen":
		return false, nil
	case "all":
		return true, nil
	}
	return false, cmdutil.BadFlag("service-addresses", mode, "must be listen or all")
}

func (f *discoveryFlags) config() (cfg slave.DiscoveryConfig, err error) {
	mode := cmp.Or(f.mode, os.Getenv("MEROS_DISCOVERY"), f.byDefault)
	switch strings.ToLower(mode) {
	case "on":
		cfg.Enabled = true
	case "auto":
		cfg.Enabled, cfg.Optional = true, true
	case "off":
	default:
		return cfg, cmdutil.BadFlag("discovery", mode, "must be on, off or auto")
	}
	cfg.DNS, cfg.Resolvers = f.dns, f.resolvers
	if (services.Config{DNS: f.dns}).Validate() != nil {
		return cfg, cmdutil.BadFlag("dns", f.dns, "must be an IPv4 address and a port, as "+slave.DefaultDNS)
	}
	if (services.Config{Resolvers: f.resolvers}).Validate() != nil {
		return cfg, cmdutil.BadFlag("dns-resolver", strings.Join(f.resolvers, ","), "must be IP addresses, each with an optional port")
	}
	if f.subnet != "" {
		if cfg.Subnet, err = netip.ParsePrefix(f.subnet); err != nil || (services.Config{Subnet: cfg.Subnet}).Validate() != nil {
			return cfg, cmdutil.BadFlag("discovery-subnet", f.subnet, "must be an IPv4 network of /16 to /24, as 198.18.0.0/20")
		}
	}
	return cfg, nil
}
