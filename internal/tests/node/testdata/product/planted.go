//go:build planted

package product

import "github.com/meros-project/meros/internal/core/mastercore"

// Planted reaches a core, as a user's package would if a public type held one.
type Planted struct{ Core *mastercore.Core }
