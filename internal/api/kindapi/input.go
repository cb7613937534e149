package kindapi

import (
	"encoding/json"
	"time"
)

// A Value is the latest measurement under a name.
type Value struct {
	Name   string          `json:"name"`
	Value  json.RawMessage `json:"value"`
	Time   time.Time       `json:"time"`
	Sender string          `json:"sender,omitempty"`
}

// A PendingEvent was sent to an object, and no pass has taken it yet.
type PendingEvent struct {
	Name    string          `json:"name"`
	ID      string          `json:"id"`
	Payload json.RawMessage `json:"payload"`
	Time    time.Time       `json:"time"`
	Sender  string          `json:"sender,omitempty"`
}

// PutValue is the body of PUT /v1/objects/NAME/values/VALUE.
type PutValue struct {
	Value json.RawMessage `json:"value"`
}

// PostEvent is the body of POST /v1/objects/NAME/events/EVENT. Both fields are optional.
type PostEvent struct {
	ID      string          `json:"id,omitempty"`
	Payload json.RawMessage `json:"payload,omitempty"`
}

// Stored answers PutValue and PostEvent. Its Result is Created, Changed or Unchanged.
type Stored struct {
	Result string `json:"result"`
}
