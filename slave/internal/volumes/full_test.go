package volumes

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

func TestFullVolumes(t *testing.T) {
	now, message := time.Now(), ""
	full := fullVolumes{report: func(p offer.Problem) { message = p.Message }}
	measure := func(id string, mib uint64) string {
		full.note(now, id, resource.Resource{Scalar: resource.Units(100), Volume: &resource.Volume{ID: id}}, mib<<20)
		return message
	}
	require.Empty(t, measure("a", 84))
	require.Equal(t, "has a nearly full volume: a holds 85 % of its 100 MiB", measure("a", 85))
	require.Contains(t, measure("b", 97), "has 2 nearly full volumes: b holds 97 %")
	now = now.Add(time.Hour)
	require.Empty(t, measure("b", 10))
}
