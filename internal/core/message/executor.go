package message

import (
	"strconv"
	"time"

	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// ExecutorSubscribe announces an executor to its slave, first and after every lost connection.
type ExecutorSubscribe struct {
	Framework offer.FrameworkID
	Executor  offer.ExecutorID
	Token     string         // from the environment the slave gave it
	Tasks     []offer.Task   // launched and with no acknowledged update yet
	Updates   []offer.Status // not acknowledged
}

// ExecutorSubscribed welcomes an executor.
type ExecutorSubscribed struct {
	Slave     offer.Slave
	Framework offer.Framework
	Executor  offer.Executor
}

// ExecutorLaunch hands tasks to an executor; with Group they stand and fall together.
type ExecutorLaunch struct {
	Tasks []offer.Task
	Group bool
	// Sent is set for an executor that is a function. Each task's MaxCompletion is then what was
	// left of it at that time.
	Sent time.Time
}

// ExecutorKill asks an executor to stop a task.
type ExecutorKill struct {
	Task   offer.TaskID
	Policy *offer.KillPolicy
}

// MaxUpdateBytes bounds message and data of one ExecutorUpdate together: executors do not send more, and slaves do not take it.
const MaxUpdateBytes = 64 << 10

// ExecutorUpdate reports a status. The slave checkpoints it before it answers with ExecutorAck.
type ExecutorUpdate struct{ Status offer.Status }

// ExecutorAck says that the slave has taken over the update.
type ExecutorAck struct {
	Task offer.TaskID
	UUID offer.UUID
}

// MaxDataBytes bounds what frameworks and executors send each other in one message, so that it fits a frame on each leg of its way.
const MaxDataBytes = 1 << 20

// ExecutorMessage carries bytes between framework and executor, in either direction.
type ExecutorMessage struct{ Data []byte }

// ExecutorStop asks an executor to end its tasks within the grace and exit.
type ExecutorStop struct{}

func (*ExecutorSubscribe) Kind() Kind  { return KindExecutorSubscribe }
func (*ExecutorSubscribed) Kind() Kind { return KindExecutorSubscribed }
func (*ExecutorLaunch) Kind() Kind     { return KindExecutorLaunch }
func (*ExecutorKill) Kind() Kind       { return KindExecutorKill }
func (*ExecutorUpdate) Kind() Kind     { return KindExecutorUpdate }
func (*ExecutorAck) Kind() Kind        { return KindExecutorAck }
func (*ExecutorMessage) Kind() Kind    { return KindExecutorMessage }
func (*ExecutorStop) Kind() Kind       { return KindExecutorStop }

// ConcurrencyLabel is the key of an executor's label that says how many of its tasks share the limits
// of one. It is no field, so that the executor's stored definition keeps its form.
const ConcurrencyLabel = "meros.concurrency"

// Concurrency returns the value of ConcurrencyLabel among an executor's labels, and at least 1.
func Concurrency(labels []resource.Label) int {
	for _, l := range labels {
		if l.Key == ConcurrencyLabel {
			n, _ := strconv.Atoi(l.Value) // what is no number means no sharing
			return max(n, 1)
		}
	}
	return 1
}
