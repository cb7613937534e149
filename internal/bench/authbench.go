package main

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"

	"github.com/meros-project/meros/offer/access"
)

func authBenchmarks() []benchmark {
	return []benchmark{{
		name:  "auth/check",
		what:  "nanoseconds of processor time for one access decision, in the slower of two policies: a rule per principal, and all rules for one",
		goals: []goal{{key: "ns", most: true, limit: 1000}},
		flags: func(fs *flag.FlagSet) func(context.Context, *report) error {
			rules := fs.Int("rules", 10_000, "rules of the policy")
			checks := fs.Int("checks", 500_000, "decisions in each of five rounds; the figure is the median")
			return func(ctx context.Context, r *report) error { return runAuthCheck(ctx, r, *rules, *checks) }
		},
	}}
}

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

func runAuthCheck(ctx context.Context, r *report, rules, checks int) error {
	for _, err := range []error{atLeast("rules", rules, 2), atLeast("checks", checks, 1)} {
		if err != nil {
			return err
		}
	}
	worst := 0.0
	for _, principals := range []int{rules, 1} {
		table, err := access.Compile(tenantPolicy(rules, principals))
		if err != nil {
			return err
		}
		questions := authQuestions(rules-1, principals)
		var rounds []float64
		for range 5 {
			began := cpuTime()
			for i := range checks {
				q := &questions[i%len(questions)]
				if err := table.Authorize(ctx, q.who, q.action, q.object); (err == nil) != q.allowed {
					return fmt.Errorf("%s, %s on %s: got %v", q.who, q.action, q.object, err)
				}
			}
			rounds = append(rounds, float64(cpuTime()-began)/float64(checks))
		}
		r.print("%d rules for %d principals: ns %.0f", rules, principals, rounds)
		worst = max(worst, median(rounds))
	}
	r.set("ns", worst)
	return nil
}

type authQuestion struct {
	who     access.Principal
	action  access.Action
	object  access.Object
	allowed bool
}

// authQuestions are spread over all rules and kinds of object. Half are denied.
func authQuestions(teams, principals int) []authQuestion {
	random := rand.New(rand.NewPCG(1, 2))
	out := make([]authQuestion, 1<<15)
	for i := range out {
		n := random.IntN(teams)
		q := authQuestion{who: access.Principal{Name: fmt.Sprint("user-", n%principals), Groups: []string{access.GroupFramework}}, allowed: random.IntN(2) == 0}
		team, owner := fmt.Sprint("team-", n), q.who.Name
		if !q.allowed {
			team, owner = fmt.Sprint("other-", n), "other"
		}
		switch i % 5 {
		case 0:
			q.action, q.object = access.Subscribe, access.Object{Role: "org/" + team + "/batch"}
		case 1:
			q.action, q.object = access.RunAs, access.Object{User: team}
		case 2:
			q.action, q.object = access.ExecTask, access.Object{Framework: "f-1", Owner: owner}
		case 3:
			q.action, q.object = access.WriteApp, access.Object{Name: "/" + team + "/shop/web"}
		case 4:
			q.action, q.object = access.WriteJob, access.Object{Name: team + "-nightly"}
		}
		out[i] = q
	}
	return out
}
