package httpclient

import (
	"net/http"
	"strconv"
	"time"
)

// RetryAfter parses seconds or a date, which counts by the server's clock if the answer shows that.
// It returns at most zero if there is no time to wait for.
func RetryAfter(header http.Header, limit time.Duration) time.Duration {
	text := header.Get("Retry-After")
	if seconds, err := strconv.ParseUint(text, 10, 64); err == nil {
		return time.Duration(min(seconds, uint64(limit/time.Second))) * time.Second
	}

	at, err := http.ParseTime(text)
	if err != nil {
		return 0
	}
	now, err := http.ParseTime(header.Get("Date"))
	if err != nil {
		now = time.Now()
	}
	return min(at.Sub(now), limit)
}
