package master_test

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/api/review"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/master"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
)

func secretsPolicy() *access.Policy {
	p := tenantsPolicy()
	p.Rules[4].Secrets, p.Rules[5].Secrets = []string{"alice"}, []string{"bob"}
	return p
}

func (s *secured) setSecret(who, name string, value []byte) (int, string) {
	body, _ := json.Marshal(review.SecretValue{Value: value})
	return s.ask(who, "PUT /secrets/"+name, string(body))
}

// A request that was meant for alice/db must not change alice.
func TestSecrets_RefuseUnknownParametersAndFields(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newSecured(t, secretsPolicy(), master.Config{})
		status, _ := s.setSecret("alice", "alice", []byte("x"))
		require.Equal(t, http.StatusOK, status)

		for _, slip := range [][2]string{
			{"DELETE /secrets/alice?id=db", ""},
			{"DELETE /secrets/alice?id=db;x", ""},
			{"DELETE /secrets/alice", `{"id":"db"}`},
			{"PUT /secrets/alice?id=db", `{"value":"eHl6"}`},
			{"PUT /secrets/alice", `{"hunter2":"db","value":"eHl6"}`},
		} {
			status, text := s.ask("alice", slip[0], slip[1])
			assert.Equal(t, http.StatusBadRequest, status, slip)
			assert.NotContains(t, text, "hunter2")
		}
		_, text := s.ask("alice", "GET /secrets", "")
		assert.Contains(t, text, `"bytes":1,`)

		status, _ = s.ask("alice", "DELETE /secrets/alice", "{}")
		assert.Equal(t, http.StatusOK, status)
	})
}

func TestSecrets_ScopeAndLimits(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newSecured(t, secretsPolicy(), master.Config{SecretKeys: []offer.Secret{bytes.Repeat([]byte("k"), 32)}})
		for _, c := range []struct {
			who, name string
			size      int
			status    int
			text      string
		}{
			{"alice", "alice/db", 7, 200, `"key":"configured"`},
			{"bob", "bob/db", offer.MaxSecret, 200, `"by":"bob"`},
			{"bob", "alice/db", 1, 403, "secret.write"},
			{"alice", "alice-2/db", 1, 403, "secret.write"},
			{"alice", "alice/a%20b", 1, 400, "is not a valid name"},
			{"alice", "alice/empty", 0, 400, "allowed: 1 to 65536"},
			{"alice", "alice/large", offer.MaxSecret + 1, 400, "allowed: 1 to 65536"},
		} {
			status, text := s.setSecret(c.who, c.name, bytes.Repeat([]byte("v"), c.size))
			assert.Equal(t, c.status, status, c.name)
			assert.Contains(t, text, c.text)
		}
		_, text := s.ask("alice", "PUT /secrets/alice/x", `{"hunter2": hunter2}`)
		assert.Contains(t, text, "the body is not valid")
		_, text = s.ask("alice", "GET /secrets", "")
		assert.Contains(t, text, "alice/db")
		assert.NotContains(t, text, "bob")
		status, _ := s.ask("bob", "DELETE /secrets/alice/db", "")
		assert.Equal(t, http.StatusForbidden, status)

		for i := 0; status != http.StatusTooManyRequests; i++ {
			require.Less(t, i, 40, "Bob has a limit")
			status, _ = s.setSecret("bob", fmt.Sprint("bob/", i), make([]byte, offer.MaxSecret))
		}
		status, _ = s.setSecret("alice", "alice/more", make([]byte, offer.MaxSecret))
		assert.Equal(t, http.StatusOK, status, "Alice has her own")
	})
}

// A slave gets a value only with the ticket of a task that was launched with it.
func TestSecrets_Tickets(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newSecured(t, secretsPolicy(), master.Config{})
		s.setSecret("alice", "alice/db", []byte("hunter2"))
		s.setSecret("bob", "bob/db", []byte("swordfish"))
		slave, on := s.slave()
		alice := s.dial("alice")
		id := alice.subscribe(offer.Framework{Name: "a", User: "alice", Roles: []string{"team-alice"}})
		with := func(task offer.TaskID, name string) offer.Task {
			t := taskAs(task, "")
			t.Secrets = []offer.SecretRef{{Name: name, Variable: "X", Ticket: "chosen by the framework"}}
			return t
		}
		for name, want := range map[string]string{"alice/none": `secret "alice/none": does not exist`, "bob/db": `secret.use on name "bob/db"`,
			"bob/none": `secret.use on name "bob/none"`} {
			useOffer(alice, on, offer.Launch(with("refused", name)))
			status := next[*message.Update](alice).Status
			assert.Equal(t, offer.Error, status.State)
			assert.Contains(t, status.Message, want)
			assert.Equal(t, map[bool]offer.Reason{true: offer.ReasonInvalidField, false: offer.ReasonForbidden}[name == "alice/none"], status.Reason, name)
		}
		useOffer(alice, on, offer.Launch(with("ok", "alice/db")))
		ticket := next[*message.Launch](slave).Tasks[0].Secrets[0].Ticket
		fetch := func(who string, task offer.TaskID, name, ticket string) string {
			body, _ := json.Marshal(review.SecretRequest{Framework: id, Task: task, Name: name, Ticket: ticket})
			_, text := s.ask(who, "POST "+review.SecretPath, string(body))
			return text
		}
		assert.JSONEq(t, `{"value": "aHVudGVyMg=="}`, fetch("slave", "ok", "alice/db", ticket))
		assert.Contains(t, fetch("alice", "ok", "alice/db", ticket), "is not allowed")
		assert.Contains(t, fetch("slave", "ok", "bob/db", ticket), "was not launched with it")
		assert.Contains(t, fetch("slave", "other", "alice/db", ticket), "was not launched with it")
		assert.Contains(t, fetch("slave", "ok", "alice/db", "9"+ticket), "was not launched with it")
		assert.Contains(t, fetch("slave", "ok", "alice/db", ""), "was not launched with it")
		require.NoError(t, s.m.DeleteSecret(t.Context(), "alice/db"))
		assert.Contains(t, fetch("slave", "ok", "alice/db", ticket), "does not exist")
		alice.send(&message.Teardown{})
		time.Sleep(time.Hour + time.Second)
		assert.Contains(t, fetch("slave", "ok", "alice/db", ticket), "did not start within")
		log, _ := json.Marshal(s.audited())
		assert.Contains(t, string(log), `"action":"secret.use","object":{"framework":"`+string(id)+`","name":"alice/db","task":"ok"}`)
		assert.False(t, strings.Contains(string(log), "hunter2") || strings.Contains(string(log), ticket))
	})
}

// A program's Authorizer may be slow. Starting tasks read their secrets under the lock of SetSecret.
func TestSecrets_ASlowAuthorizerHoldsUpNobodyElse(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newSecured(t, nil, master.Config{SecretKeys: []offer.Secret{bytes.Repeat([]byte("k"), 32)}})
		asked := false
		checker := access.Checker{Authorizer: access.AuthorizerFunc(func(context.Context, access.Principal, access.Action, access.Object) error {
			asked = true
			_, err := s.m.SetSecret(t.Context(), "other", offer.Secret("x"))
			return err
		})}
		_, err := s.m.SetSecret(checker.Context(t.Context(), access.Principal{Name: "alice"}, "", ""), "own", offer.Secret("x"))
		require.NoError(t, err)
		require.True(t, asked)
	})
}
