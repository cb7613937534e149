package spec

import (
	"fmt"
	"slices"
	"strings"

	"github.com/meros-project/meros/offer"
)

// A Problem is what is wrong with one field.
type Problem struct {
	Path   string   `json:"path"` // such as /healthChecks/0/protocol
	Errors []string `json:"errors"`
}

// An Error is an answer that is not what was asked for, as Marathon's clients know it.
type Error struct {
	Status      int       `json:"-"` // of HTTP
	Message     string    `json:"message"`
	Details     []Problem `json:"details,omitempty"`
	Deployments []Ref     `json:"deployments,omitempty"` // those that are in the way

	// Reason is ReasonLimitReached for a full store, ReasonConditionFailed for volumes that another
	// command holds, and ReasonTooLarge for a request that is too large as a whole. Otherwise it is zero.
	Reason offer.Reason `json:"reason,omitzero"`
	// OutcomeUnknown says that the request may have been carried out after all.
	OutcomeUnknown bool `json:"-"`
}

// A Ref names a deployment.
type Ref struct {
	ID string `json:"id"`
}

// Error says it in one line.
func (e *Error) Error() string {
	var b strings.Builder
	b.WriteString(e.Message)
	for _, p := range e.Details {
		fmt.Fprintf(&b, "; %s: %s", p.Path, strings.Join(p.Errors, ", "))
	}
	return b.String()
}

// Invalid is the Error for one field whose value is not allowed.
func Invalid(path, format string, args ...any) *Error {
	var c checker
	c.add(path, format, args...)
	return c.invalid()
}

// maxProblems bounds what is told of one request.
const maxProblems = 100

// A checker gathers problems.
type checker struct {
	problems []Problem
	reader   *Reader // set while JSON is read
}

func (c *checker) add(path, format string, args ...any) {
	if path == "" {
		path = "/"
	}
	text := fmt.Sprintf(format, args...)
	if i := slices.IndexFunc(c.problems, func(p Problem) bool { return p.Path == path }); i >= 0 {
		c.problems[i].Errors = append(c.problems[i].Errors, text)
	} else if len(c.problems) < maxProblems {
		c.problems = append(c.problems, Problem{path, []string{text}})
	}
}

// need adds a problem unless ok.
func (c *checker) need(ok bool, path, format string, args ...any) {
	if !ok {
		c.add(path, format, args...)
	}
}

// malformed is the Error for what could not be read; nil if everything was.
func (c *checker) malformed() *Error {
	if len(c.problems) == 0 {
		return nil
	}
	return &Error{Status: 400, Message: "Invalid JSON", Details: c.problems}
}

// invalid is the Error for values that are not allowed; nil if all are.
func (c *checker) invalid() *Error {
	if len(c.problems) == 0 {
		return nil
	}
	return &Error{Status: 422, Message: "Object is not valid", Details: c.problems}
}

// In says where the object stands that the Error is about.
func (e *Error) In(path string) *Error {
	out := *e
	out.Details = slices.Clone(e.Details)
	for i := range out.Details {
		out.Details[i].Path = strings.TrimSuffix(path+out.Details[i].Path, "/")
	}
	return &out
}
