//go:build unix && !linux

package supervisor

import (
	"context"

	"github.com/meros-project/meros/internal/base/proctree"
)

// Outside Linux a slave is never process 1.

func tagForReaping(proctree.ID) {}

func reapOrphans(context.Context) {}
