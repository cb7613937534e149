//go:build unix && !linux

package supervisor

import "encoding/json"

// parseState applies a line from the supervisor to st.
func (*container) parseState(line []byte, st *state) error { return json.Unmarshal(line, st) }
