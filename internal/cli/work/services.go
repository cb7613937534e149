package work

import (
	"cmp"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/meros-project/meros/internal/base/servicename"
	"github.com/meros-project/meros/internal/cli/cmdutil"
	"github.com/meros-project/meros/master/client"
	"github.com/meros-project/meros/offer"
)

func newServices() *cobra.Command {
	cmd := cmdutil.ClientCommand("services [NAME]", "List the names of services and their available instances", listServices)
	cmd.Long = `List the names under which tasks are published, with their ports and how many instances are
available. With a NAME, such as db.shop, list the addresses of its available instances. The word list
lists all, unless a service has that name.`
	cmd.Args = cobra.MaximumNArgs(1)
	cmdutil.AddJSON(cmd)
	return cmd
}

func listServices(cmd *cobra.Command, c *client.Client, args []string) error {
	if len(args) == 1 && args[0] != "list" {
		return listEndpoints(cmd, c, args[0])
	}
	all, err := c.Services(cmd.Context())
	if err != nil {
		return err
	}
	if len(args) == 1 && slices.ContainsFunc(all, func(s client.Service) bool { return s.Name == args[0] }) {
		return listEndpoints(cmd, c, args[0])
	}
	if cmdutil.WantsJSON(cmd) {
		return cmdutil.PrintJSON(cmd.OutOrStdout(), all)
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
	return cmdutil.PrintTable(cmd.OutOrStdout(), "NAME\tAVAILABLE\tPORTS\tSERVICE PORTS\tPROBLEMS", rows)
}

func listEndpoints(cmd *cobra.Command, c *client.Client, name string) error {
	if err := servicename.Validate(name); err != nil {
		return &cmdutil.UsageError{Err: err}
	}
	s, err := c.Endpoints(cmd.Context(), name)
	if err != nil {
		return err
	}
	if s.Instances == 0 && s.Complete {
		return fmt.Errorf("no task has the service name %q; see meros services", s.Name)
	}
	if cmdutil.WantsJSON(cmd) {
		return cmdutil.PrintJSON(cmd.OutOrStdout(), s)
	}
	var rows [][]string
	for _, e := range s.Endpoints {
		for _, p := range e.Ports {
			rows = append(rows, []string{portText(p.VirtualPort, p.UDP), net.JoinHostPort(e.IP, strconv.Itoa(int(p.Number))), string(e.Slave), string(e.Task)})
		}
	}
	return cmdutil.PrintTable(cmd.OutOrStdout(), "PORT\tADDRESS\tSLAVE\tTASK", rows)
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
