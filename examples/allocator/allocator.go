// Package allocator is an example of a custom allocator: it serves production roles before all
// others, and changes nothing else.
package allocator

import (
	"strings"

	"github.com/meros-project/meros/offer/allocator"
)

// New returns the built-in allocator with another order. Pass it as master.Config.NewAllocator.
func New(cfg allocator.Config) allocator.Allocator {
	cfg.Order = productionFirst{}
	return allocator.New(cfg)
}

// productionFirst puts the top-level roles whose names start with "prod" ahead of the rest.
type productionFirst struct{}

// Rank implements allocator.Order. The lowest rank is served first.
func (productionFirst) Rank(c allocator.Contender) float64 {
	if strings.HasPrefix(c.Role, "prod") {
		return -1 / (1 + c.Share) // below every share, and still fair among production roles
	}
	return c.Share
}
