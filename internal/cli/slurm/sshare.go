package slurm

import (
	"cmp"
	"slices"
)

var sshareOptions = newOptions("accounts,A= all,a clusters|cluster,M= format,o= noheader,n parsable,p parsable2,P users,u= Users,U verbose,v",
	"long,l partition,m", "json yaml")

// Slurm's figures of fair share have no counterpart; meros roles shows a role's share.
var sshareColumns = []column[association]{
	{name: "Account", width: -20, value: func(a association) string { return a.account }},
	{name: "Cluster", width: 10, value: constant[association](clusterName)},
	{name: "User", width: 10, value: func(a association) string { return a.user }},
}

// sshare lists the caller's accounts. Tools ask it when sacctmgr has listed none.
func sshare(c *call) error {
	cells, err := parseReport(splitList(cmp.Or(c.options.last("format"), "Account,User")), sshareColumns)
	if err != nil {
		return err
	}
	return c.connect(queryWait, func() error {
		all, err := c.associations(c.options.list("accounts"))
		if err != nil {
			return err
		}
		if c.options.has("users") && !slices.Contains(c.options.list("users"), userName()) {
			all = nil
		}
		printReport(c, cells, all)
		return nil
	})
}
