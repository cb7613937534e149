//go:build unix

package privilege

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestLookup_TildeRefusesSystemAccounts(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"~root", "~daemon", "~nobody"} {
		_, err := Lookup(name)
		assert.ErrorContains(t, err, "system account", name)
	}
	for _, name := range []string{"~", "~0", "~1234", "~~root"} {
		_, err := Lookup(name)
		assert.ErrorContains(t, err, "is not known", name)
	}
}
