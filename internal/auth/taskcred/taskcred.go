// Package taskcred gets credentials for a task that has a principal.
//
// The task makes a key in its own memory, and sends a certificate request to its slave's local socket.
// The slave adds the ticket that the leader made at the launch, and asks the leader. A certificate is
// needed only to connect, so the task gets a new one when it dials and the last one is old.
package taskcred

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"

	"github.com/meros-project/meros/internal/auth/ca"
	"github.com/meros-project/meros/internal/base/httpjson"
	"github.com/meros-project/meros/offer"
)

// The routes of the slave's socket and of the leader.
const (
	SlavePath  = "/credentials"
	MasterPath = "/access/task-credentials"
)

// The variables that a slave gives a task with a principal.
const (
	SocketVariable = "MEROS_PRINCIPAL_SOCKET"
	TokenVariable  = "MEROS_PRINCIPAL_TOKEN"
	UserVariable   = "MEROS_PRINCIPAL_USER" // as the task names it; empty for the slave's default
)

// A Claim says that a task on a slave was launched with a principal.
type Claim struct {
	Framework offer.FrameworkID `json:"framework"`
	Task      offer.TaskID      `json:"task"`
	Slave     offer.SlaveID     `json:"slave"`
	Principal string            `json:"principal"`
	Ticket    string            `json:"ticket"`
}

// A Question is what a slave asks the leader. A task sends its slave only the CSR.
type Question struct {
	Claim
	CSR []byte `json:"csr"`
}

// An Answer has all that a task needs to connect. Its chain is empty in a cluster without TLS.
type Answer struct {
	ca.Response
	Principal string   `json:"principal"`
	Masters   []string `json:"masters"`
	Insecure  bool     `json:"insecure,omitempty"` // the slave itself sends plain text to other hosts
}

type failure struct {
	Error string `json:"error"`
}

// Reply writes an answer. A refusal is final, and after any other error the caller tries again.
func Reply(w http.ResponseWriter, answer Answer, err error) {
	var body any = answer
	status := http.StatusOK
	if refusal, final := errors.AsType[*offer.Refusal](err); final && refusal.Reason != offer.ReasonNotLeader {
		body, status = failure{refusal.Message}, http.StatusForbidden
	} else if err != nil {
		body, status = failure{err.Error()}, http.StatusServiceUnavailable
	}
	httpjson.Reply(w, status, body)
}

// Parse reads what Reply has written.
func Parse(status int, body []byte) (answer Answer, err error) {
	if status == http.StatusOK {
		return answer, json.Unmarshal(body, &answer)
	}
	f := failure{fmt.Sprint("status ", status)}
	_ = json.Unmarshal(body, &f) // the status will do
	if status == http.StatusForbidden {
		return answer, offer.Refuse(offer.ReasonForbidden, f.Error)
	}
	return answer, errors.New(f.Error)
}
