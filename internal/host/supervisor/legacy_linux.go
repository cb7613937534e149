package supervisor

import (
	"encoding/json"

	"github.com/meros-project/meros/internal/base/proctree"
	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/offer"
)

// legacyStarted is what a legacy supervisor sends when the first process has become the task.
const legacyStarted = "started\n"

// parseState applies a line from the supervisor to st.
//
// The earliest supervisors write no JSON. They send the first process's /proc/PID/stat and then
// legacyStarted, and leave the process record to the slave. A supervisor outlives any number of
// upgrades, so this stays: without it, such a task would run on with its limits unwatched.
func (c *container) parseState(line []byte, st *state) error {
	if line[0] == '{' {
		return json.Unmarshal(line, st)
	}
	if string(line) == legacyStarted {
		st.Started = true
		return nil
	}
	first, err := proctree.IdentifyBy(line)
	if err != nil {
		return err
	}
	st.Process = first
	if readRecord(c.dir, processKind, &proctree.ID{}) == nil {
		return nil
	}
	if err = appendRecord(c.dir, processKind, first); err != nil {
		c.killForLimit(isolation.Limitation{Reason: offer.ReasonContainerLaunchFailed, Message: err.Error()})
	}
	return err
}
