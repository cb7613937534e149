// Package batchhost is the contract between a master and its built-in launcher. It exists so that
// package master can run one without linking it.
package batchhost

import (
	"context"
	"log/slog"
	"net"
	"net/http"
)

// A Source is the leading master as its launcher sees it.
type Source struct {
	// Dial returns a plain connection to the master within the process, authenticated as the launcher.
	// It closes when ctx of Lead ends.
	Dial func() net.Conn
	// OnRecord reports whether the registry has the launcher's framework.
	OnRecord func() bool
	// URL is where the master serves the launcher's API.
	URL    string
	Logger *slog.Logger
}

// A Server is the launcher of one master.
type Server interface {
	// ServeHTTP serves the API, without the URL's prefix, to callers that the master has authenticated.
	http.Handler
	// Lead runs while the master leads. The next call may begin before it has returned.
	Lead(ctx context.Context, src Source)
}
