// Package reply writes the answers of the slave's HTTP routes.
package reply

import (
	"errors"
	"net/http"

	"github.com/meros-project/meros/internal/api/slavehttp"
)

// Error is the answer to a request that cannot be served.
func Error(status int, text string) slavehttp.Error {
	return slavehttp.Error{Status: status, Text: text}
}

// Fail answers with an Error. The text of any other error is kept from the caller.
func Fail(w http.ResponseWriter, err error) {
	var b slavehttp.Error
	if !errors.As(err, &b) {
		b = Error(http.StatusInternalServerError, "the file cannot be read")
	}
	w.Header().Set("X-Content-Type-Options", "nosniff")
	http.Error(w, b.Text, b.Status)
}
