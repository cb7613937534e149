package access_test

import (
	"errors"
	"fmt"
	"net/http"

	"github.com/meros-project/meros/offer/access"
)

// A handler behind Checker.Handler checks each action. WriteError chooses the status of a refusal.
func ExampleWriteError() {
	http.HandleFunc("POST /reports/{name}", func(w http.ResponseWriter, r *http.Request) {
		ctx := r.Context()
		if err := access.Check(ctx, access.WriteJob, access.Object{Name: r.PathValue("name")}); err != nil {
			if errors.Is(err, access.ErrUnavailable) { // nothing was decided
				w.Header().Set("Retry-After", "1")
			}
			access.WriteError(w, err)
			return
		}
		access.Annotate(ctx, "report", "r-17") // for the audit record, before the answer is written
		caller, _ := access.PrincipalFrom(ctx)
		fmt.Fprintln(w, "r-17 belongs to", caller.Name)
	})
}

// A program that generates a policy keeps it within these limits.
func ExampleParsePolicy_limits() {
	fmt.Println(access.MaxRules, "rules in", access.MaxPolicyBytes, "bytes")
	// Output: 20000 rules in 4194304 bytes
}
