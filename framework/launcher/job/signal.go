package job

import "time"

// Limits of signals.
const (
	// MaxSignalPayload is the size limit of one payload, in bytes of JSON.
	MaxSignalPayload = 16 << 10
	// MaxSignals is how many signals one job may get, and MaxSignalBytes their size together.
	MaxSignals     = 100
	MaxSignalBytes = 64 << 10
)

// A Signal is a named message to a function call, which receives it with task.WaitSignal. It is no
// Unix signal.
type Signal struct {
	// Name has 1 to 48 ASCII letters, digits, '-' or '_'.
	Name string `json:"name"`
	// ID makes sending idempotent, and is unique among the job's signals. It has at most 255 bytes.
	// Empty means Name, so a second signal of one name needs an ID.
	ID string `json:"id,omitempty"`
	// Payload is JSON. Empty means null.
	Payload Data `json:"payload,omitempty"`
	// Sender says who has sent it. The HTTP API sets it to the caller's principal, which is empty in a
	// cluster without authentication. A Go program may set it to anything.
	Sender string `json:"sender,omitempty"`
	// Time is when the launcher received it. The launcher sets it.
	Time time.Time `json:"time,omitzero"`
}
