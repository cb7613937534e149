package slavehttp

import (
	"context"
	"crypto/subtle"
	"errors"
	"net/http"
	"strings"
	"sync"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/core/slavecore"
	"github.com/meros-project/meros/internal/proto/mesosv1"
	"github.com/meros-project/meros/offer"
)

// ExecutorPath is the route of the Mesos v1 executor API.
const ExecutorPath = "/api/v1/executor"

// A Link is a connection to the slave in its native executor protocol.
type Link interface {
	Send(...message.Envelope) error
	Receive(dst []message.Envelope) ([]message.Envelope, error)
	Close() error
}

// Executors is the slave as the executor API sees it. Every function is required.
type Executors struct {
	// Find returns a custom executor that runs. It fails with an Error.
	Find func(context.Context, offer.FrameworkID, offer.ExecutorID) (slavecore.ExecutorIdentity, error)
	// SentBy reports whether the request comes from the process pid or one of its descendants.
	SentBy func(r *http.Request, pid int) bool
	// Connect opens a link, which ends with ctx at the latest. It fails with an Error.
	Connect func(ctx context.Context) (Link, error)
}

// executorAPI translates between the executor API and the native protocol, so that the core
// applies the same rules to both kinds of executor.
type executorAPI struct {
	Executors
	mu            sync.Mutex
	subscriptions map[executorKey]*subscription
}

type executorKey struct {
	framework offer.FrameworkID
	executor  offer.ExecutorID
}

type subscription struct {
	slavecore.ExecutorIdentity
	link Link
}

// NewExecutorAPI returns the handler of POST ExecutorPath.
func NewExecutorAPI(slave Executors) http.Handler {
	return &executorAPI{Executors: slave, subscriptions: map[executorKey]*subscription{}}
}

func (a *executorAPI) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if err := a.serve(w, r); err != nil {
		fail(w, err)
	}
}

func (a *executorAPI) serve(w http.ResponseWriter, r *http.Request) error {
	call, err := readCall(w, r, mesosv1.ReadExecutorCall)
	if err != nil {
		return err
	}
	m, err := call.Translate()
	if err != nil {
		return err
	}
	var key executorKey
	key.framework, key.executor = call.Caller()
	if m, ok := m.(*message.ExecutorSubscribe); ok {
		return a.subscribe(w, r, key, m)
	}
	a.mu.Lock()
	sub := a.subscriptions[key]
	a.mu.Unlock()
	if sub == nil {
		return errorf(http.StatusForbidden, "executor %.60q of framework %.60q is not subscribed", key.executor, key.framework)
	}
	if err := a.authenticate(r, sub.ExecutorIdentity); err != nil {
		return err
	}
	if m != nil {
		if err := sub.link.Send(message.Envelope{Message: m}); err != nil {
			return errorf(http.StatusServiceUnavailable, "the subscription has ended: %v", err)
		}
	}
	w.WriteHeader(http.StatusAccepted)
	return nil
}

// authenticate accepts the executor's token. Many client libraries send none; such a request must
// come from the executor's own processes.
func (a *executorAPI) authenticate(r *http.Request, id slavecore.ExecutorIdentity) error {
	scheme, token, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	switch {
	case !strings.EqualFold(scheme, "Bearer"):
		if !a.SentBy(r, id.PID) {
			return errorf(http.StatusUnauthorized, "the connection is not the executor's (allowed: Authorization: Bearer $MESOS_EXECUTOR_AUTHENTICATION_TOKEN)")
		}
	case subtle.ConstantTimeCompare([]byte(token), []byte(id.Token)) != 1:
		return errorf(http.StatusForbidden, "the token is not that of this executor")
	}
	return nil
}

// subscribe streams events until the executor or the slave ends the subscription.
func (a *executorAPI) subscribe(w http.ResponseWriter, r *http.Request, key executorKey, m *message.ExecutorSubscribe) error {
	media, err := accepted(r, "Accept")
	if err != nil {
		return err
	}
	id, err := a.Find(r.Context(), key.framework, key.executor)
	if err != nil {
		return err
	}
	if err := a.authenticate(r, id); err != nil {
		return err
	}
	link, err := a.Connect(r.Context())
	if err != nil {
		return err
	}
	defer link.Close()
	out := newRecordStream(w, writeTimeout)
	m.Token = id.Token
	if err := link.Send(message.Envelope{Message: m}); err != nil {
		return err
	}
	envs, err := link.Receive(nil)
	if err != nil {
		return errorf(http.StatusServiceUnavailable, "the slave did not take the subscription: %v", err)
	}
	defer a.register(key, &subscription{id, link})()
	w.Header().Set("Content-Type", string(media))
	stream := mesosv1.ExecutorStream{Container: id.Container, Role: id.Role}
	for err == nil {
		var events []*mesosv1.ExecutorEvent
		for _, env := range envs {
			events = append(events, stream.Events(env.Message)...)
		}
		if err = writeEvents(out, media, events...); err == nil {
			envs, err = link.Receive(nil)
		}
	}
	// ERROR is fatal to an executor. One that has subscribed again, or can, must not get it.
	var refusal *offer.Refusal
	if errors.As(err, &refusal) && refusal.Reason != offer.ReasonFrameworkConflict && refusal.Reason != offer.ReasonSlowConsumer {
		_ = writeEvents(out, media, mesosv1.ExecutorError(refusal.Message))
	}
	return nil
}

// register directs the executor's calls to sub until the returned function is called.
func (a *executorAPI) register(key executorKey, sub *subscription) (unregister func()) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.subscriptions[key] = sub
	return func() {
		a.mu.Lock()
		defer a.mu.Unlock()
		if a.subscriptions[key] == sub {
			delete(a.subscriptions, key)
		}
	}
}

// writeEvents sends each event in an HTTP chunk of its own, as Mesos does.
func writeEvents(out *recordStream, media mesosv1.Media, events ...*mesosv1.ExecutorEvent) error {
	for _, e := range events {
		record, err := mesosv1.AppendRecord(nil, media, e)
		if err != nil {
			return err
		}
		if err := out.write(record); err != nil {
			return err
		}
	}
	return nil
}
