// Package demandid writes and reads the IDs that a launcher gives its demands: TASK#SERIAL. TASK is
// the ID of the demand's first task or of its group, and may itself contain '#'. SERIAL is in base 36.
package demandid

import (
	"strconv"
	"strings"

	"github.com/meros-project/meros/offer"
)

const serialDigits = "0123456789abcdefghijklmnopqrstuvwxyz"

// New returns the ID of a demand that is named after a task or group.
func New(task offer.TaskID, serial uint64) offer.DemandID {
	return offer.DemandID(string(task) + "#" + strconv.FormatUint(serial, len(serialDigits)))
}

// Task returns the task or group after which a demand is named, and whose owner is thus the
// demand's. It is empty for an ID of another form.
func Task(id offer.DemandID) offer.TaskID {
	task, found := strings.CutSuffix(strings.TrimRight(string(id), serialDigits), "#")
	if !found {
		return ""
	}
	return offer.TaskID(task)
}
