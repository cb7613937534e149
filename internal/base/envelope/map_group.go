package envelope

// A call of task.Function.Map divides its inputs among groups. A group is a child of the caller, and
// starts one child of its own, a member, for each input.

// MapGroup is the function of a group. Every program has it.
const MapGroup = "meros.map"

// The headers of a group. Unlike its input, they may change between the caller's attempts.
const (
	// MapSizeHeader is the number of its members.
	MapSizeHeader = "meros-map-size"
	// MapOptionsHeader has their options.
	MapOptionsHeader = "meros-map-options"
)

// MapGroupSize is how many members each group but the last has. Stored histories depend on it.
const MapGroupSize = 500

// A Member is the one for whose failure a group has failed. Its stack is the Report's.
type Member struct {
	ID string `json:"id"`
	// Kind and Text are those of its Report, and State and Reason those of its Outcome.
	Kind   string `json:"kind,omitempty"`
	Text   string `json:"text,omitempty"`
	State  int    `json:"state"`
	Reason int    `json:"reason,omitempty"`
}
