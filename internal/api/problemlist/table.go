package problemlist

import (
	_ "embed"
	"strings"
	"sync"
)

// table has a row for each code that Meros reports, under the headings of
// docs/reference/problems.md. Its columns are:
//
//  1. the code
//  2. its severities, separated by commas, the usual one first
//  3. its Audience
//  4. when it is listed
//  5. what to do; a reporter words this for its subject, in Problem.Advice
//  6. only for the audience Operators: the message for everyone else
//
//go:embed table.tsv
var table string

// An Audience says who sees a problem.
type Audience string

const (
	// Subject is whoever may view the problem's subject.
	Subject Audience = "subject"
	// Users adds every tenant of a shared framework, because the work of all of them waits.
	Users Audience = "users"
	// Operators is for a node's message that may name any tenant's work. Only callers who may view
	// all frameworks read it. Other viewers of the subject get Entry.TenantMessage.
	Operators Audience = "operators"
)

// An Entry is what masters need from a row of the table.
type Entry struct {
	Audience      Audience
	TenantMessage string
}

var entries = sync.OnceValue(func() map[string]Entry {
	byCode := map[string]Entry{}
	for line := range strings.SplitSeq(table, "\n") {
		var cells [6]string
		if copy(cells[:], strings.Split(line, "\t")) > 1 {
			byCode[cells[0]] = Entry{Audience: Audience(cells[2]), TenantMessage: cells[5]}
		}
	}
	return byCode
})

// Lookup returns a code's entry. An unknown code, as from a newer slave, is for Operators.
func Lookup(code string) Entry {
	if e, known := entries()[code]; known {
		return e
	}
	return Entry{Audience: Operators, TenantMessage: "has a problem that only operators may read"}
}
