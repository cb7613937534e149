package console

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"time"

	"github.com/meros-project/meros/internal/api/httpguard"
	"github.com/meros-project/meros/internal/base/httpjson"
	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
)

// actionTimeout is how long a change is waited for. The script gives up after 12 s.
const actionTimeout = 10 * time.Second

// An action checks that the caller may make a change, which audits it, makes it, and says what it did.
type action func(*request) (string, error)

// A question is the error of an action that needs another confirmation, or the answer of a preview. The
// dialog shows Message, and its button then sends Action.
type question struct {
	Message string `json:"message"`
	Verb    string `json:"verb"`
	Action  string `json:"action"`
}

func (q *question) Error() string { return q.Message }

func ask(verb, action string, paragraphs ...string) *question {
	return &question{Message: printable(strings.Join(paragraphs, "\n\n")), Verb: verb, Action: action}
}

func actions() map[string]action {
	return map[string]action{"kill": killTask, "drain": drainSlave, "reactivate": reactivateSlave,
		"scale": scaleService, "restart": restartService, "rollback": rollBackService, "run": runJob,
		"pause": pauseJob, "resume": resumeJob,
		"retry": retryJob, "cancel": cancelJob, "retryall": retryJobs, "cancelall": cancelJobs,
		"pauseschedule": pauseSchedule, "resumeschedule": resumeSchedule, "deleteschedule": deleteSchedule}
}

func (s *Server) serveAction(w http.ResponseWriter, r *http.Request, do action) {
	if err := httpguard.CheckQuery(r); err != nil {
		replyError(w, failf(http.StatusBadRequest, "%v", err))
		return
	}
	leave, ok := enter(w, r, &s.requests)
	if !ok {
		return
	}
	defer leave()
	ctx, cancel := context.WithTimeout(r.Context(), actionTimeout)
	defer cancel()
	q, err := s.begin(r.WithContext(ctx))
	var message string
	if err == nil {
		message, err = do(q)
	}
	if asked, ok := errors.AsType[*question](err); ok {
		status := http.StatusOK
		if r.Method == http.MethodPost { // the change was not made
			status = http.StatusConflict
		}
		httpjson.Reply(w, status, asked)
		return
	}
	if err != nil {
		replyError(w, err)
		return
	}
	s.expireSnapshot()
	httpjson.Reply(w, http.StatusOK, map[string]string{"message": printable(message)})
}

func killTask(q *request) (string, error) {
	t, object, err := q.task()
	if err == nil {
		err = q.check(access.KillTask, object)
	}
	if err != nil {
		return "", err
	}
	return "The task is being killed.", q.s.src.Kill(q.Context(), t.Framework, t.ID)
}

func drainSlave(q *request) (string, error) {
	id := offer.SlaveID(q.param("id"))
	if err := q.check(access.ManageSlaves, access.Object{Slave: id}); err != nil {
		return "", err
	}
	// Each task keeps its own grace period.
	return "The slave is draining.", q.s.src.Drain(q.Context(), id, offer.Drain{MaxGrace: -1})
}

func reactivateSlave(q *request) (string, error) {
	id := offer.SlaveID(q.param("id"))
	if err := q.check(access.ManageSlaves, access.Object{Slave: id}); err != nil {
		return "", err
	}

	done := "The slave takes tasks again."
	if s := q.slaveBrief(id); s != nil && s.State != mastercore.SlaveConnected {
		done = "The slave is reactivated, but " + string(s.State) + ". It takes tasks once it is back."
	}
	return done, q.s.src.Reactivate(q.Context(), id)
}
