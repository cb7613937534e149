package inventory

import (
	"fmt"
	"time"

	"github.com/meros-project/meros/offer"
)

// A Loss records that an app or an object has given up the volumes on a gone slave, until someone
// acknowledges it. Its JSON is stored.
type Loss struct {
	Volume    string    `json:"volume"` // the task of the last volumes that were lost
	Host      string    `json:"host"`
	Instances int       `json:"instances"` // that have lost their volumes
	Since     time.Time `json:"since"`
}

// Plus returns a new Loss that also counts the volumes of a task. The receiver may be nil.
func (l *Loss) Plus(task, host string, now time.Time) *Loss {
	next := &Loss{Volume: task, Host: host, Instances: 1, Since: now}
	if l != nil {
		next.Instances += l.Instances
		next.Since = l.Since
	}
	return next
}

// Problem takes the owner's name as a command spells it. The caller adds the subject.
func (l *Loss) Problem(owner string) offer.Problem {
	what := "an instance"
	if l.Instances > 1 {
		what = fmt.Sprint(l.Instances, " instances")
	}
	return offer.Problem{Code: "volume-lost", Severity: offer.SeverityCritical, Since: l.Since,
		Message: fmt.Sprintf("has given up the volumes of %s, which may run on empty ones: the data of %s were on %s, which is gone", what, l.Volume, l.Host),
		Advice:  "Bring the data back with meros volumes restore VOLUME FILE, or accept the loss. Then run meros volumes ack " + owner}
}
