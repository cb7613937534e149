package transport

import (
	"log"
	"log/slog"
	"strings"
)

// HandlerPanicked is the message that logs the panic of an HTTP handler. Test clusters fail on it.
const HandlerPanicked = "an HTTP handler panicked"

// ErrorLog returns a log for an http.Server. A handler's panic is an error. Clients cause the rest,
// such as failed handshakes, so that is for debugging.
func ErrorLog(logger *slog.Logger) *log.Logger { return log.New(serverLog{logger}, "", 0) }

type serverLog struct{ *slog.Logger }

func (l serverLog) Write(line []byte) (int, error) {
	text := strings.TrimSpace(string(line))
	if strings.HasPrefix(text, "http: panic serving") || strings.HasPrefix(text, "http2: panic serving") {
		l.Error(HandlerPanicked, "panic", text)
	} else {
		l.Debug(text)
	}
	return len(line), nil
}
