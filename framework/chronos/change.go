package chronos

import (
	"bytes"
	"fmt"
	"net/http"

	"github.com/meros-project/meros/framework/chronos/internal/chronoscore"
)

// A change is a call in the form that a standby sends to the leader.
type change struct {
	Verb      verb
	Name      string // of a job, or of a task
	Spec      []byte `json:",omitempty"`
	Arguments string `json:",omitempty"`
	Code      int    `json:",omitempty"`
	Elements  uint64 `json:",omitempty"`
}

type verb string

const (
	verbAdd      verb = "add"
	verbDelete   verb = "delete"
	verbRun      verb = "run"
	verbKill     verb = "kill"
	verbSucceed  verb = "succeed"
	verbReport   verb = "report"
	verbProgress verb = "progress"
)

// apply hands a change to this instance's core.
func (c *Chronos) apply(ch change, done func(error)) {
	switch ch.Verb {
	case verbAdd:
		j, err := decodeSpec(ch.Spec)
		if err != nil {
			done(wrong("job", ch.Name, "the leader cannot read it: "+err.Error()))
			return
		}
		c.addJob(j, false, done)
	case verbDelete:
		c.ask(done, func(id uint64) chronoscore.Event { return chronoscore.Delete{ID: id, Name: ch.Name} })
	case verbRun:
		c.ask(done, func(id uint64) chronoscore.Event {
			return chronoscore.RunNow{ID: id, Name: ch.Name, Arguments: ch.Arguments}
		})
	case verbKill:
		c.ask(done, func(id uint64) chronoscore.Event { return chronoscore.Kill{ID: id, Name: ch.Name} })
	case verbSucceed:
		c.ask(done, func(id uint64) chronoscore.Event { return chronoscore.Succeed{ID: id, Name: ch.Name} })
	case verbReport:
		c.ask(done, func(id uint64) chronoscore.Event { return chronoscore.Report{ID: id, Task: ch.Name, Code: ch.Code} })
	case verbProgress:
		c.ask(done, func(id uint64) chronoscore.Event {
			return chronoscore.Progress{ID: id, Task: ch.Name, Elements: ch.Elements}
		})
	default:
		done(&Error{Status: http.StatusBadRequest, Message: fmt.Sprintf("the leader does not know the call %.40q", ch.Verb)})
	}
}

// addsStoredJob reports whether a change only repeats a job's definition.
func (c *Chronos) addsStoredJob(ch change) bool {
	c.mu.Lock()
	v, known := c.core.Job(ch.Name)
	c.mu.Unlock()
	j, err := decodeSpec(ch.Spec)
	if ch.Verb != verbAdd || !known || err != nil {
		return false
	}

	def, bad := c.check(j, c.clock())
	if bad != nil {
		return false
	}
	stored, _ := decodeSpec(v.Job.Spec) // both have been checked
	added, _ := decodeSpec(def.Spec)
	if startsNow(&j) {
		return sameButForStart(stored, added)
	}
	return bytes.Equal(encodeSpec(stored), encodeSpec(added))
}

// trackAdd counts a definition that addsStoredJob cannot see yet, until the result is called.
func (c *Chronos) trackAdd(name string, done func(error)) func(error) {
	count := func(delta int) {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.adding[name] += delta
		if c.adding[name] == 0 {
			delete(c.adding, name)
		}
	}
	count(1)
	return func(err error) {
		count(-1)
		done(err)
	}
}
