package work

import (
	"errors"
	"io"
	"sync"
)

var errInputConsumed = errors.New("an earlier attempt has consumed it")

// A sharedInput gives each copy of a gang the whole input, as fast as the slowest takes it.
type sharedInput struct {
	from    io.Reader
	reading sync.Once

	mu       sync.Mutex
	copies   []*io.PipeWriter
	consumed bool  // some of the input has gone to the copies
	end      error // why there is no more
}

// attach connects one copy. Its output goes to lines.
func (s *sharedInput) attach(t talk, files *follower, lines [2]*lineWriter) taskOutput {
	input := s.newCopy()
	t.in = input
	t.out, t.errs = lines[0], lines[1]
	return &attachedMember{attachment: newAttachment(&t, files), copied: input, output: memberOutput{files, lines}}
}

// newCopy returns a reader of the input from its beginning. It fails if that has been read already.
func (s *sharedInput) newCopy() *inputCopy {
	r, w := io.Pipe()
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.consumed:
		w.CloseWithError(errInputConsumed)
	case s.end != nil:
		w.CloseWithError(s.end)
	default:
		s.copies = append(s.copies, w)
	}
	return &inputCopy{r, s}
}

func (s *sharedInput) isConsumed() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.consumed
}

// distribute may read for ever: the program ends.
func (s *sharedInput) distribute() {
	buffer := make([]byte, 32<<10)
	for {
		n, err := s.from.Read(buffer)
		s.mu.Lock()
		s.consumed = s.consumed || n > 0
		s.end = err
		copies := s.copies
		s.mu.Unlock()

		for _, w := range copies {
			if n > 0 {
				_, _ = w.Write(buffer[:n]) // its task may have ended
			}
			if err != nil {
				w.CloseWithError(err)
			}
		}
		if err != nil {
			return
		}
	}
}

// An inputCopy is what one task reads of a sharedInput.
type inputCopy struct {
	*io.PipeReader
	shared *sharedInput
}

// Read starts the distribution, because a task runs only after all of its gang have their copies.
func (c *inputCopy) Read(b []byte) (int, error) {
	c.shared.reading.Do(func() { go c.shared.distribute() })
	return c.PipeReader.Read(b)
}

// An attachedMember is the attachment to one of several copies.
type attachedMember struct {
	*attachment
	copied *inputCopy
	output memberOutput
}

// finish also lets the input go on to the other copies.
func (m *attachedMember) finish() {
	m.attachment.finish()
	m.copied.Close()
	m.output.flush()
}
