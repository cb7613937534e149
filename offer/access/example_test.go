package access_test

import (
	"context"
	"errors"
	"fmt"
	"log"

	"github.com/meros-project/meros/offer/access"
)

// A program applies a policy to its own callers. Behind Checker.Handler, a request's context
// already has its caller.
func ExampleCheck() {
	policy, err := access.ParsePolicy([]byte(`{"rules": [
		{"principals": ["root"], "grant": "admin"},
		{"principals": ["ann"], "actions": ["job.view", "job.write"], "jobs": ["ann-*"]}
	]}`))
	if err != nil {
		log.Fatal(err)
	}
	table, err := access.Compile(policy)
	if err != nil {
		log.Fatal(err)
	}
	audit := access.AuditorFunc(func(r access.Record) { fmt.Println("audit:", r.Principal, r.Action, r.Object.Name, r.Result) })
	checker := &access.Checker{Component: "reports", Authorizer: table, Auditor: audit}
	ctx := checker.Context(context.Background(), access.Principal{Name: "ann"}, "127.0.0.1:40000", "tidy up")

	for _, name := range []string{"ann-daily", "bob-daily"} {
		if access.Can(ctx, access.ViewJob, access.Object{Name: name}) { // a filter leaves no audit record
			fmt.Println("listed:", name)
		}
	}
	err = access.Check(ctx, access.WriteJob, access.Object{Name: "bob-daily"})
	if denial, ok := errors.AsType[*access.Denial](err); ok {
		fmt.Println(denial.Principal.Name, "may not change", denial.Object.Name)
	}
	// Output:
	// listed: ann-daily
	// audit: ann job.write bob-daily denied
	// ann may not change bob-daily
}
