package slurm

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/meros-project/meros/offer/resource"
)

var sacctmgrOptions = newOptions("associations,s immediate,i noheader,n parsable,p parsable2,P quiet,Q readonly,r verbose,v", "", "json yaml")

// An association is an account, which is a role, together with the caller.
type association struct{ account, user, byDefault string }

var sacctmgrColumns = []column[association]{
	{name: "Account", width: 10, value: func(a association) string { return a.account }},
	{name: "Cluster", width: 10, value: constant[association](clusterName)},
	{name: "DefaultAccount", width: 10, value: func(a association) string { return a.byDefault }},
	{name: "Name", width: 10, value: func(a association) string { return cmp.Or(a.account, "normal") }},
	{name: "Partition", width: 10, value: constant[association]("")},
	{name: "QOS", width: 20, value: constant[association]("normal")},
	{name: "User", width: 10, value: func(a association) string { return a.user }},
}

var sacctmgrFormats = map[string]string{"account": "Account", "association": "Cluster,Account,User", "user": "User,DefaultAccount,Account",
	"cluster": "Cluster", "qos": "Name"}

func sacctmgr(c *call) error {
	if len(c.args) < 2 || !strings.EqualFold(c.args[0], "list") && !strings.EqualFold(c.args[0], "show") {
		return errors.New("only list and show are supported, as in sacctmgr list account; accounts are roles, which meros tenant and meros quota change")
	}
	entity, fields := "", ""
	for name, format := range sacctmgrFormats {
		if given := strings.ToLower(c.args[1]); len(given) > 1 && strings.HasPrefix(name+"s", given) {
			entity, fields = name, format
		}
	}
	if entity == "" {
		return fmt.Errorf("list %.80q: is not supported on Meros (allowed: account, association, user, cluster and qos)", c.args[1])
	}
	var only []string
	for _, arg := range c.args[2:] {
		switch key, value, _ := strings.Cut(arg, "="); strings.ToLower(key) {
		case "format":
			fields = value
		case "account", "accounts":
			only = splitList(value)
		}
	}
	cells, err := parseReport(splitList(fields), sacctmgrColumns)
	if err != nil {
		return err
	}
	return c.connect(queryWait, func() error {
		all, err := c.associations(only)
		if err != nil {
			return err
		}
		if entity == "cluster" || entity == "qos" {
			all = []association{{}}
		}
		printReport(c, cells, all)
		return nil
	})
}

// associations lists the roles that the caller may use or, unless only is empty, those among them.
func (c *call) associations(only []string) ([]association, error) {
	me, err := c.whoami()
	if err != nil {
		return nil, err
	}
	accounts := append([]string{me.DefaultRole}, me.Roles...)
	if me.Roles == nil {
		roles, err := c.master.Roles(c.ctx)
		if err != nil {
			return nil, err
		}
		for _, r := range roles {
			accounts = append(accounts, r.Name)
		}
	}
	var all []association
	for _, name := range slices.Compact(slices.Sorted(slices.Values(accounts))) {
		isAccount := name != "" && name != resource.AnyRole
		selected := len(only) == 0 || slices.Contains(only, name)
		if isAccount && selected {
			all = append(all, association{name, userName(), me.DefaultRole})
		}
	}
	return all, nil
}
