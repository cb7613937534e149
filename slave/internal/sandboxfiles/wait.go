package sandboxfiles

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"github.com/meros-project/meros/internal/base/retry"
	"github.com/meros-project/meros/slave/internal/reply"
)

const (
	// maxWait leaves a held request half of the time that the server gives a response.
	maxWait = 30 * time.Second
	// lookEvery is how often a held request looks at its file. That needs no inotify instance, of
	// which a user has few, and works on every file system.
	lookEvery = 100 * time.Millisecond
)

// parseWait returns how long a request may be held (a long poll).
func parseWait(text string) (time.Duration, error) {
	if text == "" {
		return 0, nil
	}
	wait, err := time.ParseDuration(text)
	if err != nil || wait < 0 || wait > maxWait {
		return 0, reply.Error(http.StatusBadRequest, fmt.Sprintf("wait %.40q (allowed: a duration from 0s to %v)", text, maxWait))
	}
	return wait, nil
}

// awaitOutput returns once a position is not the end of the output, or after wait.
func (s *Reader) awaitOutput(ctx context.Context, path string, at position, wait time.Duration) {
	if wait == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	for ctx.Err() == nil && s.endsAt(path, at) {
		retry.Sleep(ctx, lookEvery)
	}
}

// endsAt opens the file by its name each time, because a rotation need not change the old one's size.
func (s *Reader) endsAt(path string, at position) bool {
	list, err := s.openGenerations(path, at)
	defer closeAll(list)
	return err == nil && len(list) > 0 && at == position{list[0].id, list[0].size}
}
