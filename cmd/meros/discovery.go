package main

import (
	"cmp"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/meros-project/meros/internal/host/services"
	"github.com/meros-project/meros/master/client"
	"github.com/meros-project/meros/offer"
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

func (f *discoveryFlags) config() (cfg slave.DiscoveryConfig, err error) {
	mode := cmp.Or(f.mode, os.Getenv("MEROS_DISCOVERY"), f.byDefault)
	switch strings.ToLower(mode) {
	case "on":
		cfg.Enabled = true
	case "auto":
		cfg.Enabled, cfg.Optional = true, true
	case "off":
	default:
		return cfg, badFlag("discovery", mode, "must be on, off or auto")
	}
	cfg.DNS, cfg.Resolvers = f.dns, f.resolvers
	if (services.Config{DNS: f.dns}).Validate() != nil {
		return cfg, badFlag("dns", f.dns, "must be an IPv4 address and a port, as "+slave.DefaultDNS)
	}
	if (services.Config{Resolvers: f.resolvers}).Validate() != nil {
		return cfg, badFlag("dns-resolver", strings.Join(f.resolvers, ","), "must be IP addresses, each with an optional port")
	}
	if f.subnet != "" {
		if cfg.Subnet, err = netip.ParsePrefix(f.subnet); err != nil || (services.Config{Subnet: cfg.Subnet}).Validate() != nil {
			return cfg, badFlag("discovery-subnet", f.subnet, "must be an IPv4 network of /16 to /24, as 198.18.0.0/20")
		}
	}
	return cfg, nil
}

func newServices() *cobra.Command {
	cmd := clientCommand("services [NAME]", "List the names of services and their available instances", listServices)
	cmd.Long = `List the names under which tasks are published, with their ports and how many instances are
available. With a NAME, such as db.shop, list the addresses of its available instances.`
	cmd.Args = cobra.MaximumNArgs(1)
	addJSON(cmd)
	return cmd
}

func listServices(cmd *cobra.Command, c *client.Client, args []string) error {
	if len(args) == 1 {
		return listEndpoints(cmd, c, args[0])
	}
	all, err := c.Services(cmd.Context())
	if err != nil {
		return err
	}
	if wantsJSON(cmd) {
		return printJSON(cmd.OutOrStdout(), all)
	}
	var rows [][]string
	for _, s := range all {
		var ports, servicePorts []string
		for _, e := range s.Endpoints {
			for _, p := range e.Ports {
				ports = appendPort(ports, p.VirtualPort, p.UDP)
				servicePorts = appendPort(servicePorts, p.ServicePort, p.UDP)
			}
		}
		rows = append(rows, []string{s.Name + "." + offer.ServiceDomain, strconv.Itoa(s.Available) + "/" + strconv.Itoa(s.Instances),
			cmp.Or(strings.Join(ports, ","), "-"), cmp.Or(strings.Join(servicePorts, ","), "-"), strings.Join(s.Problems, "; ")})
	}
	return printTable(cmd.OutOrStdout(), "NAME\tAVAILABLE\tPORTS\tSERVICE PORTS\tPROBLEMS", rows)
}

func listEndpoints(cmd *cobra.Command, c *client.Client, name string) error {
	if err := offer.ValidateServiceName(name); err != nil {
		return &usageError{err}
	}
	s, err := c.Endpoints(cmd.Context(), name)
	if err != nil {
		return err
	}
	if s.Instances == 0 && s.Complete {
		return fmt.Errorf("no task has the service name %q; see meros services", s.Name)
	}
	if wantsJSON(cmd) {
		return printJSON(cmd.OutOrStdout(), s)
	}
	var rows [][]string
	for _, e := range s.Endpoints {
		for _, p := range e.Ports {
			rows = append(rows, []string{portText(p.VirtualPort, p.UDP), net.JoinHostPort(e.IP, strconv.Itoa(int(p.Number))), string(e.Slave), string(e.Task)})
		}
	}
	return printTable(cmd.OutOrStdout(), "PORT\tADDRESS\tSLAVE\tTASK", rows)
}

// maxListedPorts bounds a cell of the table: instances without a virtual port each have their own.
const maxListedPorts = 8

func appendPort(list []string, port uint16, udp bool) []string {
	text := portText(port, udp)
	switch {
	case port == 0 || len(list) > maxListedPorts || slices.Contains(list, text):
		return list
	case len(list) == maxListedPorts:
		text = "..."
	}
	return append(list, text)
}

func portText(port uint16, udp bool) string {
	if udp {
		return strconv.Itoa(int(port)) + "/udp"
	}
	return strconv.Itoa(int(port))
}
