package slurm

import (
	"crypto/tls"
	"encoding/json"
	"net"
	"strings"
	"sync"
	"time"

	"github.com/meros-project/meros/internal/host/mpi"
)

// handshakeTimeout is how long a connection may take to prove that it has the key.
const handshakeTimeout = 30 * time.Second

// The messages between srun and the agents. They may be of different releases, so fields may be added
// but not changed.
type (
	// A request begins a connection to an agent, and has one of its fields set.
	request struct {
		Join *joinRequest `json:",omitempty"` // answered with the jobFile
		Step *stepRequest `json:",omitempty"` // answered with grants; the step lasts until the connection ends
		Task *taskRequest `json:",omitempty"` // followed by frames in both directions
	}
	// A joinRequest tells node 0 where the agent of another node listens.
	joinRequest struct {
		Node    int
		Address string
	}
	// A grant starts a step, unless it says that the step waits or is refused.
	grant struct {
		Waiting   bool
		Refusal   string
		Step      int
		Tasks     []int    // by node
		Addresses []string // by node
	}
	// A taskRequest has bytes, because neither arguments nor variables need be UTF-8.
	taskRequest struct {
		Argv, Environment [][]byte
		Directory         []byte
		GPUs              int      `json:",omitempty"` // a count, allGPUs or noGPUs
		Limits            []string `json:",omitempty"` // as from childLimits
		Umask             *int     `json:",omitempty"` // nil for that of the job
	}
	frame struct {
		// To the agent. Each Input is answered with Taken, so that a task that does not read holds up no signal.
		Input  []byte `json:",omitempty"`
		EOF    bool   `json:",omitempty"`
		Signal int    `json:",omitempty"`
		// To srun. The last frame has Ended, with Status or Signal.
		Output []byte `json:",omitempty"`
		Stream int    `json:",omitempty"` // 0 for standard output, 1 for standard error
		Taken  bool   `json:",omitempty"`
		Ended  bool   `json:",omitempty"`
		Status int    `json:",omitempty"`
	}
)

// A link is a connection whose two ends have the job's key.
type link struct {
	net.Conn
	in      *json.Decoder
	sending sync.Mutex
}

func newLink(conn *tls.Conn) *link { return &link{Conn: conn, in: json.NewDecoder(conn)} }

func (l *link) receive(message any) error { return l.in.Decode(message) }

func (l *link) send(message any) error {
	l.sending.Lock()
	defer l.sending.Unlock()
	return json.NewEncoder(l.Conn).Encode(message)
}

func networkOf(address string) string {
	if strings.HasPrefix(address, "@") || strings.HasPrefix(address, "/") {
		return "unix"
	}
	return "tcp"
}

// dialAgent connects to an agent, and sends it a request.
func dialAgent(address, key string, r request) (*link, error) {
	config, err := mpi.TLSConfig(key)
	if err != nil {
		return nil, err
	}
	conn, err := tls.DialWithDialer(&net.Dialer{Timeout: handshakeTimeout}, networkOf(address), address, config)
	if err != nil {
		return nil, err
	}
	l := newLink(conn)
	if err := l.send(r); err != nil {
		_ = l.Close()
		return nil, err
	}
	return l, nil
}

func convert[To, From ~string | ~[]byte](all []From) (converted []To) {
	for _, item := range all {
		converted = append(converted, To(item))
	}
	return converted
}
