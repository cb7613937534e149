package offer_test

import (
	"fmt"
	"strings"
	"time"

	"github.com/meros-project/meros/offer"
)

// An ID that is made from a user's text is checked first, because it may become part of a path.
func ExampleValidateID() {
	for _, name := range []string{"report-7", "../etc", strings.Repeat("x", offer.MaxID+1)} {
		fmt.Printf("%.10s is valid: %v\n", name, offer.ValidateID("task ID", name) == nil)
	}
	// Output:
	// report-7 is valid: true
	// ../etc is valid: false
	// xxxxxxxxxx is valid: false
}

// Zero fields of a health check have defaults. They decide how long a task that hangs goes on
// until its slave ends it: each probe waits its turn and times out, and SIGKILL follows SIGTERM.
func ExampleHealthCheck() {
	probe := offer.DefaultCheckInterval + offer.DefaultCheckTimeout
	fmt.Println("by default:", offer.DefaultFailures*probe+offer.DefaultKillGrace)

	quick := offer.HealthCheck{Check: offer.Check{Kind: offer.CheckHTTP, Port: 8080, Timeout: time.Second}, Failures: 2}
	probe = quick.EffectiveInterval() + quick.EffectiveTimeout()
	fmt.Println("with a short timeout:", time.Duration(quick.EffectiveFailures())*probe+offer.DefaultKillGrace)
	// Output:
	// by default: 1m33s
	// with a short timeout: 25s
}

// Signals have Linux's numbers, whichever system the caller runs on.
func ExampleParseSignal() {
	for _, text := range []string{"SIGQUIT", "usr1", "9", "SIGNAP"} {
		number, ok := offer.ParseSignal(text)
		fmt.Println(text, number, ok)
	}
	// Output:
	// SIGQUIT 3 true
	// usr1 10 true
	// 9 9 true
	// SIGNAP 0 false
}
