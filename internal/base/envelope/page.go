package envelope

// Limits of outcomes that are read on demand, in bytes.
const (
	// MaxRead bounds the outcomes that one attempt reads.
	MaxRead = 16 << 20
	// MaxPage bounds the outcomes of one Page, so that it fits a framework message as JSON.
	MaxPage = 512 << 10
)

// A Read asks for outcomes that were omitted from the Attempt. It is part of a Running report, and
// is answered with a Page in a framework message. Either may be lost.
type Read struct {
	// Try makes a repeated request differ from the last, or the slave would not pass it on.
	Try int `json:"try"`
	// Keys are those of children or, with After, of dependencies.
	Keys  []string `json:"keys"`
	After bool     `json:"after,omitempty"`
	// Inputs asks for the inputs of children, as the Data of their outcomes.
	Inputs bool `json:"inputs,omitempty"`
}

// A Page has the outcomes of the first keys of a Read. One that is gone is Omitted.
type Page struct {
	// Task is the ID of the attempt that asked.
	Task     string    `json:"task"`
	After    bool      `json:"after,omitempty"`
	Inputs   bool      `json:"inputs,omitempty"`
	Outcomes []Outcome `json:"outcomes"`
	// Local marks the answer to a LocalStep, which may bring the Permit for the next one.
	Local  bool    `json:"local,omitempty"`
	Permit *Permit `json:"permit,omitempty"`
}

// InlineResult returns Attempt.InlineResult for the nth child of a job. The sum for MaxChildren
// children is below MaxRead, since no result is larger than a Report.
func InlineResult(n int) int { return min(5<<19/max(n, 1), MaxReport) }

// PageFile is the name of the file in the sandbox in which a function's process gets its latest Page.
func PageFile(container string) string { return ".meros-page-" + container }
