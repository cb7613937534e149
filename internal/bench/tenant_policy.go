package main

import (
	"fmt"

	"github.com/meros-project/meros/offer/access"
)

// tenantPolicy has n rules, spread over a number of principals.
func tenantPolicy(n, principals int) *access.Policy {
	p := &access.Policy{Rules: []access.Rule{{Principals: []string{"group:admin"}, Grant: "admin"}}}
	for i := range n - 1 {
		team := fmt.Sprint("team-", i)
		p.Rules = append(p.Rules, access.Rule{Principals: []string{fmt.Sprint("user-", i%principals)}, Grant: "tenant", Roles: []string{"org/" + team},
			Users: []string{team}, Apps: []string{"/" + team}, Jobs: []string{team + "-*"}})
	}
	return p
}
