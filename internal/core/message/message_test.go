package message_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer"
)

func TestKindsKeepTheirNumbers(t *testing.T) {
	for kind, number := range map[message.Kind]int{message.KindWatch: 1, message.KindOperated: 4, message.KindSlaveRegister: 32, message.KindFromExecutor: 39, message.KindRenew: 40, message.KindSlaveRegistered: 64, message.KindDrain: 75,
		message.KindResend: 76, message.KindRenewed: 77, message.KindSubscribe: 96, message.KindUpdateFramework: 109, message.KindSubscribed: 128, message.KindHeartbeat: 134, message.KindExecutorSubscribe: 160, message.KindExecutorStop: 167} {
		require.EqualValues(t, number, kind)
	}
}

func TestEstimatesGrowWithWhatIsLong(t *testing.T) {
	long := strings.Repeat("x", 10_000)
	require.Greater(t, message.SizeOfStatus(&offer.Status{Message: long}), len(long))
	require.Greater(t, message.SizeOfSlave(&offer.Slave{Attributes: []offer.Attribute{{Name: "a", Text: long}}}), len(long))
	require.Greater(t, message.SizeOfTaskRef(&message.TaskRef{Task: offer.TaskID(long)}), len(long))
}
