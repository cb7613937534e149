package slavehttp

import (
	"cmp"
	"errors"
	"net/http"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/meros-project/meros/internal/proto/mesosv1"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
)

// maxEndedSessions bounds the exit statuses that are kept for WAIT_CONTAINER; the oldest go first.
const maxEndedSessions = 1024

// nestedSessions are the commands of LAUNCH_NESTED_CONTAINER_SESSION, by the ids that clients chose.
// Like the commands, they do not outlive the slave.
type nestedSessions struct {
	mu     sync.Mutex
	byID   map[nestedID]*nestedSession
	oldest []*nestedSession // those that have ended
}

type nestedID struct{ parent, value string }

type nestedSession struct {
	id      nestedID
	owner   access.Object // of the parent, which may end first
	ready   chan struct{} // closed once session is set
	session Session       // nil if it could not be started
	input   sync.Mutex    // held by the one ATTACH_CONTAINER_INPUT
	done    chan struct{} // closed once status is set
	status  *int32        // as from wait(2); nil if unknown
}

func readNestedID(id *mesosv1.ContainerID) (nestedID, error) {
	if id.GetParent() == nil || id.GetParent().GetParent() != nil {
		return nestedID{}, errors.New("container_id (allowed: an id whose parent is the container of a task or an executor)")
	}
	return nestedID{id.GetParent().GetValue(), id.GetValue()}, offer.ValidateID("container_id", id.GetValue())
}

// add reserves an id. The caller must call started.
func (ns *nestedSessions) add(container *mesosv1.ContainerID, owner access.Object) (*nestedSession, error) {
	id, err := readNestedID(container)
	if err != nil {
		return nil, err
	}
	ns.mu.Lock()
	defer ns.mu.Unlock()
	if ns.byID[id] != nil {
		return nil, errorf(http.StatusConflict, "container %q exists already", id.value)
	}
	if ns.byID == nil {
		ns.byID = map[nestedID]*nestedSession{}
	}
	n := &nestedSession{id: id, owner: owner, ready: make(chan struct{}), done: make(chan struct{})}
	ns.byID[id] = n
	return n, nil
}

// started publishes the session, or frees the id if it is nil.
func (ns *nestedSessions) started(n *nestedSession, s Session) {
	n.session = s
	close(n.ready)
	if s == nil {
		ns.mu.Lock()
		defer ns.mu.Unlock()
		delete(ns.byID, n.id)
	}
}

func (ns *nestedSessions) ended(n *nestedSession, exit offer.Exit, err error) {
	if err == nil {
		n.status = new(int32(cmp.Or(exit.Signal, exit.Code<<8)))
	}
	ns.mu.Lock()
	defer ns.mu.Unlock()
	close(n.done)
	if ns.oldest = append(ns.oldest, n); len(ns.oldest) > maxEndedSessions {
		delete(ns.byID, ns.oldest[0].id)
		ns.oldest = slices.Delete(ns.oldest, 0, 1)
	}
}

// find returns a session that was started.
func (ns *nestedSessions) find(container *mesosv1.ContainerID) (*nestedSession, error) {
	id, err := readNestedID(container)
	if err != nil {
		return nil, err
	}
	ns.mu.Lock()
	n := ns.byID[id]
	ns.mu.Unlock()
	if n != nil {
		if <-n.ready; n.session != nil {
			return n, nil
		}
	}
	return nil, errorf(http.StatusNotFound, "container %q: no such session", id.value)
}

func (ns *nestedSessions) wait(w http.ResponseWriter, r *http.Request, id *mesosv1.ContainerID) (*int32, error) {
	n, err := ns.find(id)
	if err != nil {
		return nil, err
	}
	control := http.NewResponseController(w)
	_ = control.SetReadDeadline(time.Time{})
	_ = control.SetWriteDeadline(time.Time{})
	select {
	case <-n.done:
		return n.status, nil
	case <-r.Context().Done():
		return nil, errorf(http.StatusServiceUnavailable, "the slave is stopping")
	}
}

// kill sends a signal, SIGKILL by default.
func (ns *nestedSessions) kill(id *mesosv1.ContainerID, signal int32) error {
	n, err := ns.find(id)
	if err != nil {
		return err
	}
	if signal < 0 || signal > 64 {
		return errorf(http.StatusBadRequest, "signal %d (allowed: 1 to 64)", signal)
	}
	_ = n.session.Signal(cmp.Or(int(signal), int(syscall.SIGKILL))) // it may have ended
	return nil
}

// remove forgets a session that has ended.
func (ns *nestedSessions) remove(id *mesosv1.ContainerID) error {
	n, err := ns.find(id)
	if err != nil {
		return err
	}
	ns.mu.Lock()
	defer ns.mu.Unlock()
	i := slices.Index(ns.oldest, n)
	if i < 0 {
		return errorf(http.StatusConflict, "container %q is still running", n.id.value)
	}
	ns.oldest = slices.Delete(ns.oldest, i, i+1)
	delete(ns.byID, n.id)
	return nil
}
