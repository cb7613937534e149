package master

import (
	"context"
	"net/http"

	"github.com/meros-project/meros/internal/console/host"
	"github.com/meros-project/meros/internal/message"
)

// A Console is the web console that a master serves at /ui/. Package master/console makes one. It
// is a separate package so that programs without a console do not link its templates.
type Console interface {
	// Attach is called by New.
	Attach(host.Source) host.Server
}

// consoleState is the console of one master. The zero value is no console.
type consoleState struct{ server host.Server }

// mount returns api with the console in front of it.
func (c *consoleState) mount(_ *Master, console Console, api http.Handler) http.Handler {
	if console != nil {
		c.server = console.Attach(host.Source{API: api})
	}
	return api
}

func (c *consoleState) run(ctx context.Context) {
	if c.server != nil {
		c.server.Run(ctx)
	}
}

func (c *consoleState) sent(m message.Message) {
	if c.server != nil {
		c.server.Sent(m)
	}
}
