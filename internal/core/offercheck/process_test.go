package offercheck_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/core/offercheck"
	"github.com/meros-project/meros/offer"
)

func TestValidateProcess(t *testing.T) {
	require.NoError(t, offercheck.ValidateProcess(&offer.Task{WorkingDir: "/srv", Rlimits: []offer.Rlimit{{Name: "nofile", Soft: 1, Hard: 2}}}))
	for want, task := range map[string]offer.Task{
		"working directory": {WorkingDir: "srv"},
		"is not known":      {Rlimits: []offer.Rlimit{{Name: "cpu"}}},
		"listed twice":      {Rlimits: []offer.Rlimit{{Name: "core"}, {Name: "core"}}},
		"above the hard":    {Rlimits: []offer.Rlimit{{Name: "core", Soft: 1}}},
	} {
		require.ErrorContains(t, offercheck.ValidateProcess(&task), want)
	}
}
