// Package fixedseed gives the property tests of the package that imports it a fixed seed, so that
// their result depends on the source alone. RAPID_SEED or -rapid.seed chooses another seed, and
// 0 a fresh one.
package fixedseed

import (
	"flag"
	"os"

	_ "pgregory.net/rapid" // registers the flag

	_ "github.com/meros-project/meros/internal/testutil/lazygc" // for every test that uses this package
)

func init() {
	if _, set := os.LookupEnv("RAPID_SEED"); !set {
		if err := flag.Set("rapid.seed", "1"); err != nil {
			panic(err)
		}
	}
}
