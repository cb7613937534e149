package offercheck

import (
	"fmt"
	"strings"

	"github.com/meros-project/meros/offer"
)

// ValidateRunner checks the name of a runner.
func ValidateRunner(name string) error {
	const letters = "abcdefghijklmnopqrstuvwxyz0123456789-"
	if name == "" || len(name) > offer.MaxRunnerName || strings.Trim(name, letters) != "" {
		return fmt.Errorf("runner %.40q: is not a valid name (allowed: 1 to %d lower-case letters, digits and -)", name, offer.MaxRunnerName)
	}
	return nil
}
