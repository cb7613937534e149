package top

import (
	"context"
	"time"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer"
)

// ask queries all targets at once, and returns how long it then waited for them.
func ask(ctx context.Context, targets []*target) time.Duration {
	answers := map[*target]<-chan *message.UseAnswer{}
	for _, t := range targets {
		if t.link != nil && t.size() > 0 {
			answers[t] = t.link.ask(t.containers())
		}
	}
	began := time.Now()
	ctx, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()
	for t, answer := range answers {
		switch m := await(ctx, answer); {
		case m.Error != "":
			t.failure = m.Error
		case len(m.Containers) != t.size():
			t.failure = "sent an answer that does not match the query"
		default:
			t.uses = m.Containers
		}
	}
	return time.Since(began)
}

func await(ctx context.Context, answer <-chan *message.UseAnswer) *message.UseAnswer {
	select {
	case m := <-answer:
		return m
	case <-ctx.Done():
	}
	if len(answer) > 0 { // another slave has used up the time
		return <-answer
	}
	return &message.UseAnswer{Error: noAnswer}
}

func (t *target) containers() []message.ContainerRef {
	refs := make([]message.ContainerRef, 0, t.size())
	for _, e := range t.executors {
		refs = append(refs, message.ContainerRef{Framework: e.Framework, Executor: e.ID})
	}
	for _, task := range t.tasks {
		refs = append(refs, message.ContainerRef{Framework: task.framework.ID, Task: task.id})
	}
	return refs
}

// addAnswer adds a target's tasks to the table, whether they were measured or not.
func (c Cluster) addAnswer(out *table, t *target) {
	out.addSlave(&t.SlaveBrief)
	if t.size() == 0 {
		return
	}
	if t.link == nil {
		t.failure = c.whyUnlinked(&t.SlaveBrief)
	}
	if t.failure != "" {
		out.addMissing(&t.SlaveBrief, t.failure)
		t.uses = make([]message.ContainerUse, t.size())
	}
	type executorKey struct {
		framework offer.FrameworkID
		id        offer.ExecutorID
	}
	measured := map[executorKey]bool{} // custom executors, which stand for their tasks
	for i, e := range t.executors {
		if t.uses[i].Measured {
			measured[executorKey{e.Framework, e.ID}] = true
			out.add(Subject{Executor: e.ID, App: string(e.ID), Framework: e.Framework, Role: e.Role, Slave: t.ID, Hostname: t.Hostname}, t.uses[i])
		}
	}
	for i, u := range t.uses[len(t.executors):] {
		task := c.View.TaskAt(t.tasks[i].ref)
		if measured[executorKey{task.Framework, task.Executor}] {
			continue
		}
		if !u.Measured {
			u.Use = message.RequestOf(task.Resources)
			u.Use.Tasks = 1
		}
		app := appOf(t.tasks[i].framework, task.ID, task.Name)
		out.add(Subject{Task: task.ID, App: app, Framework: task.Framework, Role: task.Role, Slave: t.ID, Hostname: t.Hostname}, u)
	}
}
