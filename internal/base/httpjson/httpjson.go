// Package httpjson writes an HTTP response in JSON.
package httpjson

import (
	"encoding/json"
	"net/http"
)

// Reply answers with a status and a body.
func Reply(w http.ResponseWriter, status int, body any) {
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("X-Content-Type-Options", "nosniff")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(body) // the client has gone
}
