package offercheck_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/core/offercheck"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

func TestEstimatesGrowWithWhatIsLong(t *testing.T) {
	small := offer.Task{ID: "t"}
	long := strings.Repeat("x", 10_000)
	for name, task := range map[string]offer.Task{
		"data":      {ID: "t", Data: []byte(long)},
		"command":   {ID: "t", Command: &offer.Command{Arguments: []string{long}}},
		"variable":  {ID: "t", Command: &offer.Command{Environment: []offer.Variable{{Name: "N", Value: long}}}},
		"label":     {ID: "t", Labels: []resource.Label{{Key: "k", Value: long}}},
		"executor":  {ID: "t", Executor: &offer.Executor{Data: []byte(long)}},
		"set":       {ID: "t", Resources: resource.Resources{{Name: "s", Type: resource.SetType, Set: resource.Set{long}}}},
		"principal": {ID: "t", Resources: resource.Resources{{Name: "cpus", Reservations: []resource.Reservation{{Principal: long}}}}},
	} {
		require.GreaterOrEqual(t, offercheck.SizeOfTask(&task), offercheck.SizeOfTask(&small)+len(long), name)
	}
	full := offer.Task{Data: make([]byte, offer.MaxTaskBytes-offercheck.SizeOfTask(&offer.Task{}))}
	require.NoError(t, offercheck.ValidateSize(&full))
	full.Name = "x"
	require.EqualError(t, offercheck.ValidateSize(&full), "the task has 1048577 bytes (allowed: at most 1048576)")
}
