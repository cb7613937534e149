package httpclient

import "net/http"

const bufferingHeader = "X-Accel-Buffering"

// MarkStream tells a proxy such as nginx to pass on each part of an answer at once. Other answers
// stay buffered there, so that their slow readers keep no handler waiting.
func MarkStream(h http.Header) { h.Set(bufferingHeader, "no") }

// IsMarkedStream reports whether an answer has the mark of MarkStream.
func IsMarkedStream(h http.Header) bool { return h.Get(bufferingHeader) == "no" }
