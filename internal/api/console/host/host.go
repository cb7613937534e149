// Package host is the contract between a master and its web console. It exists so that package
// master can serve a console without linking the templates.
package host

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"time"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/internal/api/top"
	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/internal/storage/history"
	"github.com/meros-project/meros/master/pool"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
)

// A Source is the master as the console sees it. Every function is required and safe for
// concurrent use. The console authorizes a call before it makes it.
type Source struct {
	// Authenticate wraps a handler so that access.Check decides for the caller of each request.
	Authenticate func(http.Handler) http.Handler
	// View returns the newest view that is available before ctx ends; nil if this master does not lead.
	View func(ctx context.Context) *mastercore.View
	// CatchingUp reports whether this master has just become the leader, and has yet to hear from some
	// master, slave or framework.
	CatchingUp func(mastercore.Summary) bool
	// Forward passes a request on to the leader. It returns false, and answers nothing, if this
	// master leads or knows no leader.
	Forward func(http.ResponseWriter, *http.Request) bool
	// Files serves the file store's API to a caller that has been authenticated. It may be nil.
	Files http.HandlerFunc
	// Members lists the masters.
	Members func(ctx context.Context) ([]election.Member, error)
	// Problems returns the whole list of problems. The view is nil unless this master leads.
	Problems func(*mastercore.View) []mastercore.Problem
	// VisibleProblems returns those that the caller of ctx may see.
	VisibleProblems func(ctx context.Context, all []mastercore.Problem) []mastercore.Problem
	// Events returns the recent events, oldest first.
	Events func() []Event
	// Top measures the running tasks that the caller of ctx may see.
	Top func(ctx context.Context, q top.Query) (top.Result, error)
	// History asks the slaves for the ended tasks that the caller of ctx may see.
	History func(ctx context.Context, q history.Query) (history.Result, error)
	// KeptOutput returns a stream of a task whose slave was removed; see history.Archive.Output.
	KeptOutput func(ctx context.Context, task history.Key, stream string) (data []byte, cut bool, err error)
	// Pools returns the pools and their machines.
	Pools func(ctx context.Context) ([]pool.Status, error)

	Drain      func(ctx context.Context, slave offer.SlaveID, how offer.Drain) error
	Reactivate func(ctx context.Context, slave offer.SlaveID) error
	Kill       func(ctx context.Context, framework offer.FrameworkID, task offer.TaskID) error

	// NewSignIn returns a short-lived code that RedeemSignIn exchanges, once, for a bearer token of
	// the same principal. EndSignIn revokes that token.
	NewSignIn    func(ctx context.Context, p access.Principal) (code string, expires time.Time, err error)
	RedeemSignIn func(ctx context.Context, code string) (token string, expires time.Time, err error)
	EndSignIn    func(ctx context.Context, token string) error

	// ExplainNoRule tells a caller that no rule of the policy applies to it. It is empty if one does.
	ExplainNoRule func(access.Principal) string
	// SSO is nil unless the master has single sign-on.
	SSO *SSO

	// TLS is for calls to slaves, frameworks and other masters; nil on a cluster without TLS.
	TLS *tls.Config
	// TLSDomain is where certificates state their roles; may be empty.
	TLSDomain string
	// APIURL returns where a framework's API is. If it is nil, that is the framework's WebURL.
	APIURL func(*offer.Framework) string
	// OpenTunnel connects to a slave that cannot be dialled.
	OpenTunnel func(context.Context, offer.SlaveID) (net.Conn, error)
	// Version is that of the host program; may be empty.
	Version string
}

// SSO is the two steps of a sign-in with an identity provider. Finish returns a bearer token.
type SSO struct {
	Start  func(r *http.Request, verifier, redirect string) (address, state string, err error)
	Finish func(r *http.Request, verifier, redirect, code string) (token string, expires time.Time, err error)
	// GroupsAdvice says how to get groups from the provider. It may be empty.
	GroupsAdvice func() string
}

// An Event is something that happened in the cluster. Fields that do not apply are empty.
type Event struct {
	Time      time.Time
	Name      string
	Slave     offer.SlaveID
	Framework offer.FrameworkID
	Task      offer.TaskID
	Text      string
}

// A Server is the console of one master.
type Server interface {
	// ServeHTTP serves /ui and the paths below it.
	http.Handler
	// FromPeer reports whether a request is for the console and was sent by a page of one of the
	// masters. A page turns to another master when its own dies.
	FromPeer(*http.Request) bool
	// Run samples the cluster's use until ctx ends.
	Run(ctx context.Context)
	// Sent sees each message that the leader sends. It runs on the master's loop and never waits.
	Sent(mastercore.Send)
}
