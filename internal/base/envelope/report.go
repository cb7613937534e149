package envelope

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"
)

// Limits of a Report in bytes, unless they count something.
const (
	// MaxReport bounds an encoded Report, so that it fits a status together with a message.
	MaxReport = 60 << 10
	MaxText   = 4 << 10
	MaxStack  = 16 << 10
	// MaxCheckpoint and MaxNote bound Progress.Checkpoint and Progress.Note.
	MaxCheckpoint = 8 << 10
	MaxNote       = 256
	// MaxChildInput bounds one child's input. A Report always has room for one such child.
	MaxChildInput = 24 << 10
	// MaxBatch is how many children one Report may add, and maxBatchBytes their size as JSON.
	MaxBatch      = 1000
	maxBatchBytes = 1536 << 10
)

// The kinds of Report.
const (
	// Running is the Data of a TASK_RUNNING status, and of a last status if the process ended before
	// the function returned. It only has Progress.
	Running = "running"
	// Suspended ends an attempt that waits for children or a Wait. It is no failure and uses up no retry.
	Suspended = "suspended"
	// Postponed ends an attempt that asks to run again after Report.After. It uses up no retry.
	Postponed = "postponed"

	// The other kinds are failures.
	Error     = "error"
	Panic     = "panic"
	Unknown   = "unknown_function"
	BadInput  = "bad_input"
	BadResult = "bad_result"
	TooLarge  = "result_too_large"
	Killed    = "killed"
	Timeout   = "timeout"
	Hung      = "heartbeat_timeout"
	Crashed   = "crashed"
)

// A Report is the Data of any status of a function but TASK_FINISHED, whose Data is the result. Its
// Kind decides what an attempt's end means, whatever the state.
type Report struct {
	// Kind comes first: its key tells a Report from the result of a function whose process failed
	// after it had returned.
	Kind  string `json:"meros_failure"`
	Text  string `json:"text"`
	Stack string `json:"stack,omitempty"`
	// Member is nil unless the function is MapGroup.
	Member *Member `json:"member,omitempty"`
	// Permanent marks a failure that must not be retried.
	Permanent bool `json:"permanent,omitempty"`
	// After is the delay of a Postponed attempt.
	After time.Duration `json:"after,omitempty"`
	// Fault makes a Postponed attempt one that parks its job; see FaultChanged.
	Fault string `json:"fault,omitempty"`
	// Difference would let the job go on past its Fault. It is nil if no Waiver would.
	Difference *Waiver `json:"difference,omitempty"`
	// Workflow makes a Suspended attempt one that marks its job as a call of a task.Workflow. In a
	// Running report, it asks the slave to deliver the checkpoint even if the process succeeds at once.
	Workflow bool `json:"workflow,omitempty"`
	// UniqueIDs makes a Suspended attempt mark its job as one that may not reuse the ID of a step or a
	// wait. An earlier release has written to a history without the mark, which may rely on such reuse.
	UniqueIDs bool `json:"unique_ids,omitempty"`
	// Program is the digest of the function's program. It comes with each suspension and Fault,
	// with the failure of a job that has a version, and the progress of one that was parked.
	Program string `json:"program,omitempty"`
	// Progress is the function's latest, or nil if this attempt has reported none.
	Progress *Progress `json:"progress,omitempty"`

	// Batch holds the new children of a Suspended attempt; see Children. The job runs again when all of
	// its children have ended. With More it runs again at once, to add those that did not fit.
	Batch []byte `json:"batch,omitempty"`
	More  bool   `json:"more,omitempty"`
	// Failures has the children whose failures a Suspended attempt has read. It is nil, and not empty,
	// in the reports of early releases.
	Failures ChildSet `json:"failures,omitzero"`
	// Cancel has the keys of children that a Suspended attempt cancels. With Wait, the job runs again
	// when that is over, whatever its children do.
	Cancel []string `json:"cancel,omitempty"`
	Wait   *Wait    `json:"wait,omitempty"`
	// Cleanup is a child to be made if the job does not succeed. It comes with More.
	Cleanup *Child `json:"cleanup,omitempty"`
	// Final is a child to be made however the job ends. It comes with More, and is no part of the history.
	Final *Child `json:"final,omitempty"`
	// Read is set while a Running attempt waits for a Page.
	Read *Read `json:"read,omitempty"`

	// Round is that of the Attempt.
	Round int `json:"round,omitempty"`
	// Next makes a Suspended attempt one that ends its workflow's round. It is the next round's input.
	Next []byte `json:"next,omitempty"`

	// Taken is nil unless the attempt has answered waits by itself.
	Taken *Taken `json:"taken,omitempty"`
}

// Yields reports whether the attempt has ended in order to run again later.
func (r *Report) Yields() bool { return r.Kind == Suspended || r.Kind == Postponed }

// GoesOn reports whether a suspension adds to its job's history, or ends its round.
func (r *Report) GoesOn() bool {
	return len(r.Batch) > 0 || r.Wait != nil || r.Cleanup != nil || len(r.Next) > 0
}

// Message is the part of Text that operators see in the task's status.
func (r *Report) Message() string { return Truncate(r.Text, 1<<10) }

// Progress says how far a function has come.
type Progress struct {
	Done  int64  `json:"done,omitempty"`
	Total int64  `json:"total,omitempty"`
	Note  string `json:"note,omitempty"`
	// Checkpoint is for the next attempt. Empty means that the stored one stays.
	Checkpoint []byte `json:"checkpoint,omitempty"`
}

// A Child is a job that a function adds.
type Child struct {
	// Key is unique among the parent's children. The job's ID is made of it by ChildID.
	Key string `json:"key"`
	// Task is a launcher.Task as JSON, complete but for its ID. It comes from the function's process,
	// so the queue validates it like any submission.
	Task json.RawMessage `json:"task"`
	// Workflow says that its function is a task.Workflow.
	Workflow bool `json:"workflow,omitempty"`
	// Deadline is nil unless its context has one.
	Deadline *Deadline `json:"deadline,omitempty"`
}

const reportPrefix = `{"meros_failure":`

// Result returns a function's result in a form that cannot be taken for a Report.
func Result(data []byte) []byte {
	if bytes.HasPrefix(data, []byte(reportPrefix)) {
		return append([]byte{' '}, data...)
	}
	return data
}

// ParseReport decodes the Data of a status. It returns nil if that is not a valid Report.
func ParseReport(data []byte) *Report {
	if !bytes.HasPrefix(data, []byte(reportPrefix)) {
		return nil
	}
	r := new(Report)
	if json.Unmarshal(data, r) != nil || !r.isValid() {
		return nil
	}
	return r
}

func (r *Report) isValid() bool {
	if r.Kind == "" || r.After < 0 || len(r.Program) > maxProgram || r.Difference.Size() > maxWaiver {
		return false
	}
	return r.Progress.isValid() && r.Taken.isValid()
}

// isValid accepts nil.
func (p *Progress) isValid() bool {
	return p == nil || len(p.Checkpoint) <= MaxCheckpoint && len(p.Note) <= MaxNote
}

// Encode returns at most MaxReport bytes. Escaping makes a text up to six times as long, which
// always leaves room for Text and Progress but not for every Stack.
func (r Report) Encode() []byte {
	for {
		data, _ := json.Marshal(r) // every field encodes
		if len(data) <= MaxReport || len(r.Stack) < 64 {
			return data
		}
		r.Stack = Truncate(r.Stack, len(r.Stack)/2)
	}
}

// SetChildren puts as many children in the Report as fit beside its other fields, and sets More if
// some are left. It fails if not even the first one fits.
func (r *Report) SetChildren(children []Child) error { return new(Compressor).SetChildren(r, children) }

// SetChildren is Report.SetChildren.
func (c *Compressor) SetChildren(r *Report, children []Child) error {
	r.Batch, r.More = nil, false
	for n := min(len(children), MaxBatch); n > 0; n = n * 2 / 3 {
		plain, err := json.Marshal(children[:n])
		if err != nil {
			return err
		}
		if len(plain) > maxBatchBytes {
			continue
		}
		r.Batch, r.More = c.deflate(plain), n < len(children)
		if len(r.Encode()) <= MaxReport {
			return nil
		}
	}
	if len(children) == 0 {
		return nil
	}
	r.Batch, r.More = nil, false
	return fmt.Errorf("child %q has %d bytes with its options, which do not fit a status of %d; pass large data by path or URL",
		children[0].Key, len(children[0].Task), MaxReport)
}

// Children returns the children that SetChildren has put in the Report.
func (r *Report) Children() ([]Child, error) {
	if len(r.Batch) == 0 {
		return nil, nil
	}
	plain, err := inflate(r.Batch)
	var children []Child
	if err == nil {
		err = json.Unmarshal(plain, &children)
	}
	if err != nil {
		return nil, fmt.Errorf("decode the children: %w", err)
	}
	if len(children) > MaxBatch {
		return nil, fmt.Errorf("a status adds %d children (allowed: at most %d)", len(children), MaxBatch)
	}
	for _, c := range children {
		err = errors.Join(err, ValidateKey(c.Key))
	}
	return children, err
}

// ValidateKey checks the name that a parent gives a child. It has no ':' and no '.', so that the
// child's ID is that of no other descendant and of no other attempt.
func ValidateKey(key string) error { return ValidateName("child ID", key) }

// ValidateName holds another name to the rules of a key.
func ValidateName(what, key string) error {
	if key == "" || len(key) > MaxKey || strings.ContainsFunc(key, func(r rune) bool {
		return !('a' <= r && r <= 'z' || 'A' <= r && r <= 'Z' || '0' <= r && r <= '9' || r == '-' || r == '_')
	}) {
		return fmt.Errorf("%s is %.80q (allowed: 1 to %d ASCII letters, digits, '-' or '_')", what, key, MaxKey)
	}
	return nil
}

// Truncate returns valid UTF-8 of at most n bytes, where n is at least 16.
func Truncate(text string, n int) string {
	const more = " [truncated]"
	if text = strings.ToValidUTF8(text, "?"); len(text) <= n {
		return text
	}
	return strings.ToValidUTF8(text[:n-len(more)], "") + more
}
