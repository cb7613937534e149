// Package savedcall defines the file in which a launcher saves the history of a function call, and
// from which a test continues it. Users keep these files, so a field never changes its name or meaning.
package savedcall

import (
	"encoding/json"
	"fmt"

	"github.com/meros-project/meros/internal/base/envelope"
	"github.com/meros-project/meros/internal/base/textfile/bom"
)

// MaxBytes bounds the calls of a history together.
const MaxBytes = envelope.MaxRead

const format = 1

type file struct {
	Format int `json:"meros_history"`
	*Call
}

// A Call is a function call. One that has ended has only the fields up to SkippedFields.
type Call struct {
	ID       string           `json:"id"`
	Function string           `json:"function"`
	Input    string           `json:"input"`
	Outcome  envelope.Outcome `json:"outcome"`
	// These are those of the call's envelope.Attempt and its Waiver.
	ChecksFields  bool     `json:"checks_fields,omitempty"`
	RawInput      bool     `json:"raw_input,omitempty"`
	CarriedOver   bool     `json:"carried_over,omitempty"`
	SkippedFields []string `json:"skipped_fields,omitempty"`

	Headers    map[string]string `json:"headers,omitempty"`
	Checkpoint []byte            `json:"checkpoint,omitempty"`
	// Round is how often a workflow has continued. Above 0, it runs with RoundInput in place of Input.
	Round      int    `json:"round,omitempty"`
	RoundInput string `json:"round_input,omitempty"`
	// Retries is the call's Retry.Failures.
	Retries int `json:"retries,omitempty"`
	// UniqueIDs is that of the call's envelope.Attempt.
	UniqueIDs bool `json:"unique_ids,omitempty"`
	// Wait is the wait that has no answer yet, and Signals are those that no wait has taken.
	Wait    *envelope.Wait    `json:"wait,omitempty"`
	Answers []envelope.Answer `json:"answers,omitempty"`
	Signals []Signal          `json:"signals,omitempty"`
	// Cleanups have not begun, and their IDs are those given to OnFailure.
	Cleanups []Call `json:"cleanups,omitempty"`
	// Finals are like Cleanups, and their Round is the one that has stored them.
	Finals []Call `json:"finals,omitempty"`
	Steps  []Call `json:"steps,omitempty"`
	After  []Call `json:"after,omitempty"`
}

// A Signal waits to be received.
type Signal struct {
	Name string `json:"name"`
	envelope.Signal
}

// Encode returns the content of a file.
func (c *Call) Encode() []byte {
	data, _ := json.MarshalIndent(file{format, c}, "", "  ") // every field encodes
	return data
}

// Parse decodes the content of a file.
func Parse(data []byte) (*Call, error) {
	f := file{Call: new(Call)}
	if err := json.Unmarshal(bom.Trim(data), &f); err != nil {
		return nil, fmt.Errorf("decode the history: %w (allowed: the output of meros batch history JOB, in UTF-8)", err)
	}
	if f.Format != format {
		return nil, fmt.Errorf("the history's field meros_history is %d (allowed: %d, as written by meros batch history JOB)", f.Format, format)
	}
	return f.Call, nil
}
