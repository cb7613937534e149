//go:build unix && !linux

package supervisor

import (
	"context"

	"github.com/meros-project/meros/isolation/process"
)

// Outside Linux a slave is never process 1.

func tagForReaping(process.ID) {}

func reapOrphans(context.Context) {}
