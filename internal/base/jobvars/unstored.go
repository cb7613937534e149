package jobvars

import "bytes"

// Script carries a script to its task, which writes it into its sandbox.
const Script = "MEROS_SCRIPT"

// Only the first rank of a gang has its outputs stored. Each other rank gets them in the variable
// Unstored, as a JSON array. If the rank writes a match, its slave puts UnstoredPrefix and a message
// into the Data of the last status, and the job fails.
const (
	Unstored       = "MEROS_UNSTORED_OUTPUTS"
	UnstoredPrefix = "meros-unstored:"
)

// UnstoredMessage returns the message in the Data of a status, if that has UnstoredPrefix.
func UnstoredMessage(data []byte) (message string, found bool) {
	rest, found := bytes.CutPrefix(data, []byte(UnstoredPrefix))
	if !found {
		return "", false
	}
	return string(rest), true
}
