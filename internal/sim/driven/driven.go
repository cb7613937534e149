// Package driven runs a scheduler's session without a connection, a clock or a goroutine. Its caller,
// such as frameworktest or a simulation, delivers the events.
package driven

import (
	"context"
	"log/slog"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/internal/host/sessioncalls"
)

// masterAddress is where the master of a driven session is, as its scheduler sees it.
const masterAddress = "simulated:5050"

// A Driver takes the place of a session's Run.
type Driver struct {
	sessioncalls.Driver
	session *framework.Session
}

// New returns a Driver. Config.Masters and Config.Detector are not needed. Handlers receive ctx.
func New(ctx context.Context, cfg framework.Config, scheduler framework.Scheduler) (*Driver, error) {
	if cfg.Detector == nil && len(cfg.Masters) == 0 {
		cfg.Masters = []string{masterAddress}
	}
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}

	s, err := framework.New(cfg, scheduler)
	if err != nil {
		return nil, err
	}
	return &Driver{Driver: sessioncalls.Of(s).Drive(ctx, election.Peer{Address: masterAddress}), session: s}, nil
}

// Session returns the handlers' session. Its calls go to the function given to Bind.
func (d *Driver) Session() *framework.Session { return d.session }
