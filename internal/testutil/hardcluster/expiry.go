//go:build linux

package hardcluster

import (
	"regexp"
	"time"

	"github.com/meros-project/meros/offer"
)

var keptAge = regexp.MustCompile(`keeps ended jobs for (\S+) instead`)

// mayHaveExpired reports whether a launcher says that it expires the records of jobs of this age.
func mayHaveExpired(problems []offer.Problem, age time.Duration) bool {
	for _, p := range problems {
		if match := keptAge.FindStringSubmatch(p.Message); p.Code == "retention-shortened" && match != nil {
			if kept, err := time.ParseDuration(match[1]); err == nil && age >= kept-time.Second { // it is rounded
				return true
			}
		}
	}
	return false
}
