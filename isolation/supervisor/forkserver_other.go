//go:build !linux || !amd64 || meros_debug

package supervisor

import (
	"encoding/json"
	"errors"
	"net"
)

// A nursery forks lightweight supervisors. Here there is none. Their nosplit frames exceed the
// linker's limit on arm64, and in builds for debuggers and fuzzers, which use the tag meros_debug.
type nursery struct{}

func (*nursery) close() {}

func beNursery() int { return 1 }

func superviseGrown(string, string) int { return 1 }

func (*container) entrust(int, *order) (net.Conn, error) { return nil, errors.ErrUnsupported }

func (c *container) hear(line []byte, st *state) error { return json.Unmarshal(line, st) }
