//go:build linux

package hardcluster

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/meros-project/meros/offer"
)

func TestMayHaveExpired(t *testing.T) {
	shortened := []offer.Problem{{Code: "retention-shortened", Message: "(work) keeps ended jobs for 1m41s instead of 24h0m0s, for lack of room"}}
	assert.True(t, mayHaveExpired(shortened, 2*time.Minute))
	assert.False(t, mayHaveExpired(shortened, time.Minute))
	assert.False(t, mayHaveExpired(nil, time.Hour))
}
