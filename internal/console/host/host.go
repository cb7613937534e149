// Package host is the contract between a master and its web console. It exists so that package
// master can serve a console without linking the templates.
package host

import (
	"context"
	"net/http"

	"github.com/meros-project/meros/internal/message"
)

// A Source is the master as the console sees it. Every function is safe for concurrent use.
type Source struct {
	// API is the master's HTTP API.
	API http.Handler
}

// A Server is the console of one master.
type Server interface {
	// ServeHTTP serves /ui and the paths below it.
	http.Handler
	// Run samples the cluster's use until ctx ends.
	Run(ctx context.Context)
	// Sent sees each message that the leader sends. It runs on the master's loop and never waits.
	Sent(m message.Message)
}
