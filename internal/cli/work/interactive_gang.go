package work

import (
	"errors"
	"io"

	"github.com/meros-project/meros/internal/cli/cmdutil"
)

var errInputConsumed = errors.New("an earlier attempt has consumed it")

// attachMember connects one copy of a gang to the input that all share. Its output goes to lines.
func attachMember(shared *cmdutil.Fanout, t talk, files *follower, lines [2]*lineWriter) taskOutput {
	input := copyInput(shared)
	t.in = input
	t.out, t.errs = lines[0], lines[1]
	return &attachedMember{attachment: newAttachment(&t, files), copied: input, output: memberOutput{files, lines}}
}

// copyInput returns a reader of the input from its beginning. It fails if that has been read already.
// Nothing is read before all of a gang have their copies, because no task runs until then.
func copyInput(shared *cmdutil.Fanout) io.ReadCloser {
	if input, ok := shared.NewReader(); ok {
		return input
	}
	failing, w := io.Pipe()
	w.CloseWithError(errInputConsumed)
	return failing
}

// An attachedMember is the attachment to one of several copies.
type attachedMember struct {
	*attachment
	copied io.Closer
	output memberOutput
}

// finish also lets the input go on to the other copies.
func (m *attachedMember) finish() {
	m.attachment.finish()
	m.copied.Close()
	m.output.flush()
}
