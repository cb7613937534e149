// Package doubt has the rule for whether a failed request may have been carried out, which decides
// whether a client may repeat it. In Go, the error of such a request matches [Err]. Over HTTP, a
// server marks its answer with [Announce], and a client reads it with [InAnswer].
//
// Release 14 reads the message if the header is missing. So servers keep their statuses, and build the
// message from [Unknown] or [CarriedOut] unless the status is 502 or 504.
package doubt

import (
	"errors"
	"fmt"
	"net/http"

	"github.com/meros-project/meros/internal/base/phrase"
)

const (
	// Header marks an answer in doubt. Proxies pass it on.
	Header = "Meros-Outcome-Unknown"

	// Unknown and CarriedOut are the two ways for a message to say so.
	Unknown    = string(phrase.OutcomeUnknown)
	CarriedOut = string(phrase.CarriedOut)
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
	return header.Get(Header) != "" || phrase.OutcomeUnknown.In(message) || phrase.CarriedOut.In(message)
}

// Announce sets Header if a server that answers err with this status is in doubt.
func Announce(header http.Header, status int, err error) {
	if errors.Is(err, Err) || InAnswer(status, nil, "") {
		header.Set(Header, "true")
	}
}
