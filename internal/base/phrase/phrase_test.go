package phrase

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

// These messages are as released builds have stored or sent them.
func TestPhrases_MatchReleasedMessages(t *testing.T) {
	for p, message := range map[fixed]string{
		UnconfirmedKill: "its slave does not answer; the task may still run, and is killed when the slave returns",
		OutcomeUnknown:  "the master lost leadership; the outcome is unknown",
		CarriedOut:      "The request may have been carried out.",
	} {
		assert.True(t, p.In(message), "%q is not in %q", p, message)
	}
}

func TestWithoutStderr_HidesAllThatFollows(t *testing.T) {
	const stored = "its executor did not subscribe in time; stderr: secret; stderr: more; no socket"
	assert.Equal(t, "its executor did not subscribe in time", WithoutStderr(stored))
}
