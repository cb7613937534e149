package stream

import (
	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/offer"
)

// The slave's route for sessions. A client POSTs frames to SessionPath, with the content
// type SessionType. Its first frame is a Start with a SessionRequest. The first frame of the
// response is a Started with an isolation.Attached, or a Refused with a SessionRefusal. The last is
// an Exit with an offer.Exit, or a Refused. Both directions stay open until then.
const (
	SessionPath = "/containers/session"
	SessionType = "application/vnd.meros.session"
)

// A SessionRequest names a session's container and action. Exactly one of Exec and Attach is set.
type SessionRequest struct {
	Framework offer.FrameworkID
	Task      offer.TaskID
	Executor  offer.ExecutorID // the custom executor whose container is used if Task has none of its own

	Exec   *isolation.ExecSpec
	Attach *isolation.AttachSpec
}

// A SessionRefusal says why a session was refused or ended.
type SessionRefusal struct{ Message string }
