// Package doubt has the rule for whether a failed request may have been carried out, which decides
// whether a client may repeat it. In Go, the error of such a request matches [Err]. Over HTTP, a
// server marks its answer with [Announce], and a client reads it with [InAnswer].
//
// Released clients know no header, and released servers send none. So servers keep their statuses for
// ever, and build the message from [Unknown] or [CarriedOut] unless the status is 502 or 504.
package doubt

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
)

const (
	// Header marks an answer in doubt. Proxies pass it on.
	Header = "Meros-Outcome-Unknown"

	// Unknown is one of the two phrases that released clients search messages for.
	Unknown = "the outcome is unknown"
	// CarriedOut is the other.
	CarriedOut = "carried out"
)

// Err is matched by the error of a request that may have been carried out.
var Err = errors.New(Unknown)

type marked struct{ error }

func (m marked) Unwrap() error      { return m.error }
func (marked) Is(target error) bool { return target == Err }

// Mark returns an error that reads like err, wraps it, and matches Err.
func Mark(err error) error { return marked{err} }

// Because is Mark, and also says that the outcome is unknown.
func Because(cause error) error { return Mark(fmt.Errorf("%s: %w", Unknown, cause)) }

// InAnswer reports whether an HTTP answer leaves the request's outcome unknown. The header may be nil.
func InAnswer(status int, header http.Header, message string) bool {
	switch {
	case status < http.StatusInternalServerError: // its message may quote any text of the user's
		return false
	case status == http.StatusBadGateway, status == http.StatusGatewayTimeout:
		return true
	}
	return header.Get(Header) != "" || strings.Contains(message, Unknown) || strings.Contains(message, CarriedOut)
}

// Announce sets Header if a server that answers err with this status is in doubt. Public error types
// such as offer.Refusal cannot be marked without changing what callers get, so their words count too.
func Announce(header http.Header, status int, err error) {
	if errors.Is(err, Err) || InAnswer(status, nil, err.Error()) {
		header.Set(Header, "true")
	}
}
