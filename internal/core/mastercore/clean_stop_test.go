package mastercore

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/offer"
)

func TestCleanStop_IsANoticeFor45Seconds(t *testing.T) {
	w := newWorld(t, Config{PingMisses: DefaultPingMisses})
	for _, line := range []string{"c1 register h1 cpus:1", "c2 register h2 cpus:1", "idle 1m", "c1 pong restarting", "idle 44s"} {
		w.line(line)
	}
	require.Equal(t, map[string]offer.Severity{"slave-silent": offer.SeverityInfo}, severities(w))

	w.line("idle 6s")
	require.Equal(t, map[string]offer.Severity{"slave-silent": offer.SeverityWarning}, severities(w))
}
