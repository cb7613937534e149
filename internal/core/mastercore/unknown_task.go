package mastercore

import (
	"time"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer"
)

// A query is a framework's reconciliation of a task or operation that this master does not know. A
// later leader may have launched it on a slave that left unnoticed. The answer therefore waits for
// a leader check proposed after the query, and uses the state at that time. If this master cannot
// commit or is deposed, the framework must ask again (T8).
type query struct {
	framework uint32
	conn      ConnID
	operation bool
	id        string // of the task or operation
	slave     offer.SlaveID
	lease     time.Duration
}

func taskQuery(n uint32, f *framework, ref message.TaskRef) query {
	return query{framework: n, conn: f.conn, id: string(ref.Task), slave: ref.Slave, lease: ref.Lease}
}

// queueQuery queues a query, or drops it if a limit is reached. The caller must call flushQueries
// after its last one.
func (c *Core) queueQuery(f *framework, q query) {
	p := &c.confirm
	if f.openQueries >= c.cfg.MaxQuestions || p.open >= c.cfg.MaxAllQuestions {
		p.dropped++
		return
	}
	if len(q.slave) > offer.MaxID { // no slave has such an id, and it is not kept
		q.slave = ""
	}
	f.openQueries++
	p.open++
	p.queries = append(p.queries, q)
}

// flushQueries logs dropped queries and proposes the leader check for the queued ones.
func (c *Core) flushQueries(f *framework) {
	if n := c.confirm.dropped; n > 0 {
		c.confirm.dropped = 0
		c.note(Note{Event: "questions dropped", Framework: f.info.ID, Reason: offer.ReasonLimitReached, Text: utoa(uint64(n))})
	}
	c.proposeConfirmation()
}

// answerJob answers the queries of a committed leader check, in batches.
type answerJob struct{ queries []query }

func (j *answerJob) run(c *Core) bool {
	k := min(len(j.queries), c.cfg.MaxReconcile)
	for i := range j.queries[:k] {
		c.answerQuery(&j.queries[i])
	}
	j.queries = j.queries[k:]
	c.proposeConfirmation() // for what has to be asked again
	return len(j.queries) > 0
}

func (j *answerJob) owner() uint32 { return 0 } // many frameworks

func (c *Core) answerQuery(q *query) {
	f := c.frameworks.mut(q.framework)
	c.confirm.open--
	f.openQueries = max(f.openQueries-1, 0) // a removed framework's count may have been reset
	switch {
	case f.conn != q.conn || f.state != frameworkLive:
	case q.operation:
		ref := message.OperationRef{Operation: offer.OperationID(q.id), Slave: q.slave}
		state, _ := c.operationState(q.framework, ref)
		c.sendOperationStatus(f, ref.Operation, ref.Slave, state, offer.ReasonReconciliation, "")
	default:
		c.answerReconcile(q.framework, f, message.TaskRef{Task: offer.TaskID(q.id), Slave: q.slave, Lease: q.lease}, true)
	}
}
