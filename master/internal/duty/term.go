// Package duty has what a leading master gives to its duties. They are listed in master/duties.go.
package duty

import (
	"context"
	"crypto/rand"
	"log/slog"
	"time"

	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/offer"
)

// A Term is one leader epoch. Each epoch has one, so pointers may be compared.
type Term struct {
	Reign   uint64
	Cluster offer.ClusterID
	Since   time.Time
	Log     *slog.Logger
	// Commit commits a command in this epoch only, which fences a deposed leader.
	Commit func(context.Context, registry.Op) error
	// View returns a recent view of the core.
	View func(context.Context) *mastercore.View
	// Go starts a goroutine. The master's Run waits for it, but the next epoch does not.
	Go func(func())
}

// RandomKey makes an idempotency key for a command that does not come from the core.
func RandomKey() (k registry.Key) {
	_, _ = rand.Read(k[:]) // never fails, see its documentation
	return k
}
