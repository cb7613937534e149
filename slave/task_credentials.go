package slave

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"path"
	"strings"

	"github.com/meros-project/meros/internal/auth/ca"
	"github.com/meros-project/meros/internal/auth/taskcred"
	"github.com/meros-project/meros/internal/core/slavecore"
	"github.com/meros-project/meros/offer"
)

// maxCredentialRequest bounds a task's request, which holds one certificate request.
const maxCredentialRequest = 16 << 10

// taskCredentials passes the requests of tasks with a principal on to the leader. A task's token is its
// claim, signed with the key of the socket, so a restarted slave needs no record of it.
type taskCredentials struct{ s *Slave }

func (c taskCredentials) sign(claim string) string {
	mac := hmac.New(sha256.New, append([]byte("principals "), c.s.fileStore.Key()...))
	mac.Write([]byte(claim))
	return fmt.Sprintf("%s.%x", claim, mac.Sum(nil))
}

// variables returns the environment with which a task gets the credentials of its principal.
func (c taskCredentials) variables(e *slavecore.Start, user string) []offer.Variable {
	t := e.Task
	claim, _ := json.Marshal(taskcred.Claim{Framework: e.Framework.ID, Task: t.ID, Slave: c.s.core.SlaveID(), // plain data
		Principal: t.Principal.Name, Ticket: t.Principal.Ticket})
	socket := c.s.executors.path
	if t.Image != nil && c.s.executors.dir != "" {
		socket = path.Join(executorsInImage, executorSocket)
	}
	return []offer.Variable{{Name: taskcred.SocketVariable, Value: socket}, {Name: taskcred.UserVariable, Value: user},
		{Name: taskcred.TokenVariable, Value: c.sign(base64.RawURLEncoding.EncodeToString(claim))}}
}

func (c taskCredentials) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	answer, err := c.ask(r)
	taskcred.Reply(w, answer, err)
}

func (c taskCredentials) ask(r *http.Request) (taskcred.Answer, error) {
	token := r.Header.Get("Authorization")
	encoded, _, _ := strings.Cut(token, ".")
	if !hmac.Equal([]byte(token), []byte(c.sign(encoded))) {
		return taskcred.Answer{}, offer.Refuse(offer.ReasonForbidden, "the token is not one of this slave")
	}
	var sent taskcred.Question
	if err := json.NewDecoder(io.LimitReader(r.Body, maxCredentialRequest)).Decode(&sent); err != nil {
		return taskcred.Answer{}, offer.Refuse(offer.ReasonMalformed, fmt.Sprintf(`the body is not valid (allowed: {"csr": BASE64}, in up to %d bytes)`, maxCredentialRequest))
	}
	q := taskcred.Question{CSR: sent.CSR}
	claim, _ := base64.RawURLEncoding.DecodeString(encoded) // this slave has made it
	if err := json.Unmarshal(claim, &q.Claim); err != nil {
		return taskcred.Answer{}, err
	}
	answer, err := c.s.callers.review.TaskCredentials(r.Context(), q)
	answer.Masters = ca.Union(answer.Masters, c.s.cfg.Masters)
	answer.Insecure = c.s.cfg.Insecure
	return answer, err
}
