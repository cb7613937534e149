package cmdutil

import (
	"io"

	"github.com/meros-project/meros/internal/cli/apply"
)

// OutageLimit is how long a command that follows a change waits for a server that does not answer.
const OutageLimit = apply.OutageLimit

// progress prints a line about something only when it differs from the last on its topic.
type progress struct {
	out  io.Writer
	said map[string]string
}

func NewProgress(out io.Writer) *progress { return &progress{out: out, said: map[string]string{}} }

func (p *progress) Say(id, topic, text string) {
	if key := id + " " + topic; p.said[key] != text {
		p.said[key] = text
		PrintLine(p.out, "%s: %s", id, text)
	}
}
