package mesosv1

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"math"
	"strconv"

	"google.golang.org/protobuf/proto"

	"github.com/meros-project/meros/offer"
)

// ReadAgentCall is ReadCall for the agent API.
func ReadAgentCall(m Media, b []byte) (*AgentCall, error) {
	c := &AgentCall{}
	if err := read(m, b, c); err != nil {
		return nil, fmt.Errorf("body: not a call of the agent API: %w", err)
	}
	return c, nil
}

// ReadAgentRecord reads one RecordIO record of at most limit bytes. It returns io.EOF at the end of
// the stream.
func ReadAgentRecord(m Media, r *bufio.Reader, limit int) (*AgentCall, error) {
	line, err := r.ReadSlice('\n')
	if errors.Is(err, io.EOF) && len(line) == 0 {
		return nil, io.EOF
	}
	if err != nil {
		return nil, fmt.Errorf("record length: %v", err) // not io.EOF: the stream is cut
	}
	n, err := strconv.Atoi(string(line[:len(line)-1]))
	if err != nil || n < 0 || n > limit {
		return nil, fmt.Errorf("record length %.30q (allowed: 0 to %d)", line[:len(line)-1], limit)
	}
	b := make([]byte, n)
	if _, err := io.ReadFull(r, b); err != nil {
		return nil, fmt.Errorf("record: %v", err)
	}
	return ReadAgentCall(m, b)
}

// Encode returns the response in either form.
func (r *AgentResponse) Encode(m Media) ([]byte, error) {
	if m == Protobuf {
		return proto.Marshal(r)
	}
	return appendJSON(nil, r.ProtoReflect()), nil
}

// Session returns the command of a nested container session, and its terminal if it has one.
func (l *AgentCall_LaunchNestedContainerSession) Session() (*offer.Command, *offer.TerminalSize, error) {
	c := l.GetContainer()
	switch {
	case l.GetCommand() == nil:
		return nil, nil, errors.New("command: is missing")
	case c.GetDocker() != nil || c.GetMesos().GetImage() != nil || len(c.GetVolumes()) > 0 || len(c.GetNetworkInfos()) > 0 ||
		c.GetLinuxInfo() != nil || c.GetRlimitInfo() != nil || c.GetHostname() != "":
		return nil, nil, errors.New("container: a session runs in its parent's container (allowed: type and tty_info)")
	}
	command, err := readCommand("command", l.GetCommand())
	if c.GetTtyInfo() == nil {
		return command, nil, err
	}
	size := offer.TerminalSize{Rows: 24, Columns: 80}
	if c.GetTtyInfo().GetWindowSize() != nil {
		size = c.GetTtyInfo().Size()
	}
	return command, &size, err
}

// Size returns the window's size.
func (t *TTYInfo) Size() offer.TerminalSize {
	w := t.GetWindowSize()
	return offer.TerminalSize{Rows: uint16(min(w.GetRows(), math.MaxUint16)), Columns: uint16(min(w.GetColumns(), math.MaxUint16))}
}
