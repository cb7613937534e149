package top

import (
	"strconv"
	"strings"

	"github.com/meros-project/meros/offer"
)

// A Job selects the tasks of a launcher's job, including attempts and array members that start later.
type Job struct{ ids map[string]bool }

// NewJob takes the ID of a job, or those of a gang's members. Without any it returns nil.
func NewJob(ids []string) *Job {
	if len(ids) == 0 {
		return nil
	}
	j := &Job{ids: map[string]bool{}}
	for _, id := range ids {
		j.ids[id] = true
	}
	return j
}

// Ranks returns the IDs of a gang's n members, which differ from the first in its last "-0". If first
// has none, it returns only that ID.
func Ranks(first string, n int) []string {
	ids := []string{first}
	at := strings.LastIndex(first, "-0")
	for rank := 1; at >= 0 && rank < n; rank++ {
		ids = append(ids, first[:at]+"-"+strconv.Itoa(rank)+first[at+len("-0"):])
	}
	return ids
}

// has matches ID, ID.ATTEMPT, ID_INDEX and ID_INDEX.ATTEMPT. A nil Job has every task.
func (j *Job) has(task offer.TaskID) bool {
	if j == nil {
		return true
	}
	firstAttempt := trimNumber(string(task), ".")
	return j.ids[string(task)] || j.ids[firstAttempt] || j.ids[trimNumber(firstAttempt, "_")]
}

// trimNumber removes a final number together with the separator before it.
func trimNumber(id, separator string) string {
	stem := strings.TrimRight(id, "0123456789")
	if before, found := strings.CutSuffix(stem, separator); found && stem != id {
		return before
	}
	return id
}
