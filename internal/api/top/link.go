package top

import (
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/meros-project/meros/internal/core/message"
)

const (
	answerTimeout = 3 * time.Second
	// maxBacklog bounds the containers in a slave's unanswered queries, each of which also counts as
	// queryCost. Queries thus never fill the send queue, which would close the slave's connection.
	maxBacklog, queryCost = 4 * maxTasksPerSlave, 100
	// maxReportAge is several of a slave's longest intervals.
	maxReportAge = 2 * time.Minute

	noAnswer = "does not answer"
)

// A Link is the leader's end of one slave's connection. It is safe for concurrent use.
type Link struct {
	send func(*message.UseQuery)

	mu       sync.Mutex
	seq      uint64
	pending  []pendingQuery // oldest first; each stays until it is answered
	report   *message.UseReport
	reported time.Time
}

type pendingQuery struct {
	seq    uint64
	cost   int
	sent   time.Time
	answer chan *message.UseAnswer
}

// NewLink returns a link that sends with a function that must not block.
func NewLink(send func(*message.UseQuery)) *Link { return &Link{send: send} }

// ask returns a channel that receives at most one answer.
func (l *Link) ask(containers []message.ContainerRef) <-chan *message.UseAnswer {
	q := pendingQuery{cost: queryCost + len(containers), sent: time.Now(), answer: make(chan *message.UseAnswer, 1)}
	if refusal := l.admit(&q); refusal != "" {
		q.answer <- &message.UseAnswer{Error: refusal}
	} else {
		l.send(&message.UseQuery{Seq: q.seq, Containers: containers})
	}
	return q.answer
}

// admit numbers and records a query, or says why it is not to be sent.
func (l *Link) admit(q *pendingQuery) (refusal string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	backlog := q.cost
	for _, p := range l.pending {
		if q.sent.Sub(p.sent) >= answerTimeout { // so that only the first query waits for a hung slave
			return noAnswer
		}
		backlog += p.cost
	}
	if backlog > maxBacklog {
		return "is busy with other queries"
	}
	l.seq++
	q.seq = l.seq
	l.pending = append(l.pending, *q)
	return ""
}

// Deliver takes an answer from the connection. It never blocks.
func (l *Link) Deliver(m *message.UseAnswer) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if i := slices.IndexFunc(l.pending, func(p pendingQuery) bool { return p.seq == m.Seq }); i >= 0 {
		l.pending[i].answer <- m
		l.pending = slices.Delete(l.pending, i, i+1)
	}
}

// Record keeps the slave's latest totals.
func (l *Link) Record(r *message.UseReport) {
	if len(r.Roles) > message.MaxReportedRoles+1 || len(r.Throttled) > message.MaxReportedThrottled {
		r = &message.UseReport{Error: fmt.Sprintf("sent too large a report, of %d roles and %d services", len(r.Roles), len(r.Throttled))}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.report, l.reported = r, time.Now()
}

// latest returns the slave's totals, or a report whose Error says why there are none.
func (l *Link) latest(now time.Time) message.UseReport {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case l.report == nil:
		return message.UseReport{Error: "has not reported its use yet"}
	case now.Sub(l.reported) > maxReportAge:
		return message.UseReport{Error: "has stopped reporting its use"}
	}
	return *l.report
}
