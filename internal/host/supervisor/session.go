//go:build unix

package supervisor

import (
	"encoding/json"
	"errors"
	"io"
	"net"
	"time"

	"github.com/meros-project/meros/internal/proto/stream"
	"github.com/meros-project/meros/isolation"
)

// maxSessions is how many exec and attach sessions a container may have at once.
const maxSessions = 16

// sessionsLinger is how long the sessions of an ended container may take to read their last output.
const sessionsLinger = time.Second

// A sessionRequest is the first frame of a session. One field is set.
type sessionRequest struct {
	Exec   *isolation.ExecSpec
	Attach *isolation.AttachSpec
}

// A sessionStarted is the answer to a request that was granted.
type sessionStarted struct {
	PID      int // of the exec command, or of the container's first process
	Attached isolation.Attached
}

// A refusal ends a session with an error.
type refusal struct {
	Code    string
	Message string
}

// The codes of refusals.
const (
	refusedEnded  = "ended" // the container is not running
	refusedMany   = "many"
	refusedSlow   = "slow"
	refusedFailed = "failed" // Message says why
)

func (r refusal) Error() string { return r.Message }

var errEnded = refusal{refusedEnded, "the container has ended, or does not run yet"}

// serveSession serves a connection that has sent commandSession.
func (s *supervised) serveSession(raw net.Conn, in io.Reader) {
	var denied error
	s.mu.Lock()
	s.conns[raw] = false
	switch {
	case s.ended || !s.forkDone:
		denied = errEnded
	case s.sessions == maxSessions:
		denied = refusal{Code: refusedMany}
	default:
		s.sessions++
		s.sessionGroup.Add(1)
		defer func() {
			s.mu.Lock()
			s.sessions--
			s.mu.Unlock()
			s.sessionGroup.Done()
		}()
	}
	s.mu.Unlock()
	if _, err := raw.Write([]byte(commandSession + "\n")); err != nil {
		return
	}
	conn := stream.NewConn(in, raw)
	kind, body, err := conn.Receive()
	if err != nil || kind != stream.Start {
		return
	}
	var req sessionRequest
	switch {
	case json.Unmarshal(body, &req) != nil || req.Exec == nil && req.Attach == nil:
		err = refusal{refusedFailed, "a session of a kind that this supervisor does not know"}
	case denied != nil:
		err = denied
	case req.Attach != nil:
		err = s.attach(raw, conn, req.Attach)
	default:
		err = s.exec(conn, req.Exec)
	}
	if why := (refusal{}); errors.As(err, &why) {
		_ = raw.SetWriteDeadline(time.Now().Add(sessionsLinger)) // a slow client's may have passed
		_ = conn.SendJSON(stream.Refused, why)
	}
}

// endSessions reports the container's end to its sessions, and waits for them up to sessionsLinger.
func (s *supervised) endSessions(result exitReport) {
	s.mu.Lock()
	s.ended = true
	open := s.sessions
	s.mu.Unlock()
	if result.Failed == "" {
		s.streams.finish(&result.Exit)
	} else {
		s.streams.finish(nil)
	}
	if open == 0 {
		return
	}
	done := make(chan struct{})
	go func() { // ends soon after the connections are closed
		s.sessionGroup.Wait()
		close(done)
	}()
	select {
	case <-done:
	case <-time.After(sessionsLinger):
	}
}
