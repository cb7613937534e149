//go:build !linux || (!amd64 && !arm64)

package supervisor

import (
	"encoding/json"
	"errors"
	"net"
)

// A nursery is what forks supervisors that are no programs of Go. Here there is none.
type nursery struct{}

func (*nursery) close() {}

func beNursery() int { return 1 }

func superviseGrown(string, string) int { return 1 }

func (*container) entrust(int, *order) (net.Conn, error) { return nil, errors.ErrUnsupported }

func (c *container) hear(line []byte, st *state) error { return json.Unmarshal(line, st) }
