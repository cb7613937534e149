package slavecore

import "github.com/meros-project/meros/offer"

// A View is what a Core holds at one moment. What is in it must not be changed.
type View struct {
	Slave      offer.Slave // with the id once assigned, and the total as checkpointed
	Frameworks []FrameworkView
	Operations []OperationView
}

// An OperationView is an operation whose outcome is not acknowledged yet.
type OperationView struct {
	Framework offer.FrameworkID
	Kind      offer.OperationKind // zero if the operation was recovered from the journal
	Status    offer.OperationStatus
}

// A FrameworkView is one framework with what it has here.
type FrameworkView struct {
	*offer.Framework
	Tasks     []TaskView
	Executors []ExecutorView
}

// A TaskView is one task. It is held until its last update is acknowledged.
type TaskView struct {
	*offer.Task
	Role      string
	Container string           // its own, or its executor's
	Executor  offer.ExecutorID // empty if it has none
	State     offer.State
	Status    offer.Status // the newest; zero before there is one
}

// An ExecutorView is one executor.
type ExecutorView struct {
	offer.Executor
	Role      string
	Container string // empty for the built-in one
}

// View returns a snapshot of the whole state. It must be called on Step's goroutine.
func (c *Core) View() *View {
	v := &View{Slave: c.slave}
	for f := range c.frameworks.all {
		out := FrameworkView{Framework: f.info}
		for t := range f.tasks.all {
			if t.answerOnly {
				continue // it only carries an answer
			}
			row := TaskView{Task: t.info, Role: t.role, Container: t.container, State: t.state}
			if t.exec != nil {
				row.Executor = t.exec.info.ID
			}
			if n := len(t.stream.entries); n > 0 {
				row.Status = t.stream.entries[n-1].value.Status
			} else if t.last != nil {
				row.Status = *t.last
			}
			out.Tasks = append(out.Tasks, row)
		}
		for e := range f.executors.all {
			out.Executors = append(out.Executors, ExecutorView{e.info, e.role, e.container})
		}
		v.Frameworks = append(v.Frameworks, out)
	}
	for o := range c.operations.all {
		if h := o.stream.head(); h != nil {
			v.Operations = append(v.Operations, OperationView{o.framework, o.kind, h.value})
		}
	}
	return v
}

// An ExecutorIdentity is what the shell needs to authenticate a custom executor's requests.
type ExecutorIdentity struct {
	Token, Container, Role string
	Started                bool // its container was started or found again
	PID                    int  // of the container's first process, once Started
}

// ExecutorIdentity returns the zero value unless the custom executor is starting or running.
func (c *Core) ExecutorIdentity(framework offer.FrameworkID, id offer.ExecutorID) ExecutorIdentity {
	f := c.frameworks.get(framework)
	if f == nil {
		return ExecutorIdentity{}
	}
	e := f.executors.get(id)
	if e == nil || e.builtin || !e.submitted {
		return ExecutorIdentity{}
	}
	out := ExecutorIdentity{Token: e.token, Container: e.container, Role: e.role}
	if e.where != nil {
		out.Started, out.PID = true, e.where.PID
	}
	return out
}

// Config returns the configuration with its defaults filled in.
func (c *Core) Config() Config { return c.cfg }
