package main

import (
	"encoding/json"
	"net/http"
	"net/url"

	"github.com/spf13/cobra"

	"github.com/meros-project/meros/master/client"
)

func newExplain() *cobra.Command {
	var role, slave string
	cmd := clientCommand("explain FRAMEWORK", "Say why a framework gets no offers, and what would change that", func(cmd *cobra.Command, c *client.Client, args []string) error {
		framework, err := frameworkID(cmd.Context(), c, args[0])
		if err != nil {
			return err
		}
		only, err := slaveID(cmd.Context(), c, slave)
		if err != nil {
			return err
		}
		query := url.Values{"framework": {string(framework)}, "role": {role}, "slave": {string(only)}}
		var answer json.RawMessage
		if err := c.Do(cmd.Context(), http.MethodGet, "/explain?"+query.Encode(), nil, &answer); err != nil {
			return err
		}
		if wantsJSON(cmd) {
			return printJSON(cmd.OutOrStdout(), answer)
		}
		var said struct{ Text string }
		if err := json.Unmarshal(answer, &said); err != nil {
			return err
		}
		return printLines(cmd.OutOrStdout(), said.Text)
	})
	cmd.Long = `Say why a framework gets no offers, or what it will be offered. Each line gives one cause, in the order
in which the master checks them, and the smallest change that would remove it. Slaves with the same
cause share a line. FRAMEWORK is an id or a name.

  meros explain marathon                      in all of its roles, on all slaves
  meros explain f-1 --role web --slave s-3    in one role, on one slave`
	addJSON(cmd)
	cmd.Flags().StringVar(&role, "role", "", "only in this `role`; by default in all of the framework's roles")
	cmd.Flags().StringVar(&slave, "slave", "", "only on the slave with this id or host `name`; by default on all")
	return cmd
}
