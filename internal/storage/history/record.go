// Package history keeps and finds the records of ended tasks.
//
// Nothing of it is replicated. Each slave appends the tasks that end on it to a [Store] on its own
// disk. The leader sends a [Query] to the slaves over the connections that they hold anyway, and
// [Ask] merges their answers. Before a pool removes a slave, the leader copies its records and output
// into an [Archive].
package history

import (
	"cmp"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
	"github.com/meros-project/meros/offer/resource"
)

// A Record describes one run of a task. It has no environment, data, URIs or volumes, since those
// may hold secrets.
type Record struct {
	Key
	State         offer.State
	Name, Role    string
	FrameworkName string
	Owner         string // the framework's principal

	Started    time.Time // when the slave accepted the task; zero if only the leader knows the task
	Executor   offer.ExecutorID
	Reason     offer.Reason
	Message    string
	Exit       *offer.Exit // nil if no process was seen to end
	Command    string      // as a line for a shell
	Function   string
	CPUTime    time.Duration // zero if unknown
	PeakMemory uint64        // bytes; zero if unknown
	PeakRSS    uint64        // the same without page cache
	Resources  resource.Quantities
	Labels     []resource.Label
}

// Object returns the task as an authorizer sees it.
func (r *Record) Object() access.Object {
	return access.Object{Framework: r.Framework, FrameworkName: r.FrameworkName, Owner: r.Owner, Role: r.Role, Task: r.ID, Slave: r.Slave}
}

// A Key identifies a record, and places it in the order of all records.
type Key struct {
	Ended     time.Time // zero for a task that has not ended
	Slave     offer.SlaveID
	Framework offer.FrameworkID
	ID        offer.TaskID
}

// Compare orders keys newest first.
func (k *Key) Compare(o *Key) int {
	if c := cmp.Compare(nanos(o.Ended), nanos(k.Ended)); c != 0 {
		return c
	}
	return cmp.Or(cmp.Compare(k.Slave, o.Slave), cmp.Compare(k.Framework, o.Framework), cmp.Compare(k.ID, o.ID))
}

// Cursor returns the text that asks for the records after k.
func (k *Key) Cursor() string {
	return fmt.Sprintf("%d/%s/%s/%s", nanos(k.Ended), k.Slave, k.Framework, k.ID)
}

// ParseCursor reads what Cursor returns. Empty text gives nil.
func ParseCursor(text string) (*Key, error) {
	if text == "" {
		return nil, nil
	}
	parts := strings.SplitN(text, "/", 4)
	n, err := strconv.ParseInt(parts[0], 10, 64)
	if err != nil || len(parts) < 4 {
		return nil, errors.New("is not a cursor (allowed: the value of next in an earlier answer)")
	}
	return &Key{timeOf(n), offer.SlaveID(parts[1]), offer.FrameworkID(parts[2]), offer.TaskID(parts[3])}, nil
}

func nanos(t time.Time) int64 {
	if t.IsZero() {
		return 0
	}
	return t.UnixNano()
}

func timeOf(nanos int64) time.Time {
	if nanos == 0 {
		return time.Time{}
	}
	return time.Unix(0, nanos).UTC()
}

// CommandLine writes a command as one would type it. It accepts nil.
func CommandLine(c *offer.Command) string {
	if c == nil {
		return ""
	}
	if c.Shell {
		return c.Value
	}
	words := c.Arguments // without a program, they are for an image's entry point
	if c.Value != "" {
		words = append([]string{c.Value}, words[min(1, len(words)):]...)
	}
	const plain = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-./:=,+@%"
	var line strings.Builder
	for i, word := range words {
		if line.Len() > maxCommand {
			break
		}
		if i > 0 {
			line.WriteByte(' ')
		}
		if word == "" || strings.Trim(word, plain) != "" {
			word = "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
		}
		line.WriteString(word)
	}
	return line.String()
}

// Amounts returns the scalar resources, summed by name.
func Amounts(rs resource.Resources) resource.Quantities {
	return rs.Filter(func(r resource.Resource) bool { return r.Type == resource.ScalarType }).Quantities()
}
