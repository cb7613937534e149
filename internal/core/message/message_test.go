package message

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/offer"
)

func TestKindsKeepTheirNumbers(t *testing.T) {
	for kind, number := range map[Kind]int{KindWatch: 1, KindOperated: 4, KindSlaveRegister: 32, KindFromExecutor: 39, KindRenew: 40, KindSlaveRegistered: 64, KindDrain: 75,
		KindResend: 76, KindRenewed: 77, KindSubscribe: 96, KindUpdateFramework: 109, KindSubscribed: 128, KindHeartbeat: 134, KindExecutorSubscribe: 160, KindExecutorStop: 167} {
		require.EqualValues(t, number, kind)
	}
}

func TestEstimatesGrowWithWhatIsLong(t *testing.T) {
	long := strings.Repeat("x", 10_000)
	require.Greater(t, SizeOfStatus(&offer.Status{Message: long}), len(long))
	require.Greater(t, SizeOfSlave(&offer.Slave{Attributes: []offer.Attribute{{Name: "a", Text: long}}}), len(long))
	require.Greater(t, SizeOfTaskRef(&TaskRef{Task: offer.TaskID(long)}), len(long))
}
