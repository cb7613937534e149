package mastercore

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/offer"
)

// A drain that is to mark the slave gone is accepted while the slave restarts.
func TestDrain_KeepsTheVolumesOfASlaveThatReturns(t *testing.T) {
	const returns = " reregister s-1 h1 cpus:4;disk:90;disk:10(db,v1)"
	w := newWorld(t, Config{})
	w.line("c1 register h1 cpus:4;disk:100")
	w.line("operate reserve slave=s-1 resources=disk:10(db)")
	w.line("operate create slave=s-1 resources=disk:10(db,v1)")
	w.line("c1 closes")
	require.Contains(t, w.line("operate drain slave=s-1 grace=0s then=gone"), "answer done")

	said := w.line("c2" + returns)
	require.NotContains(t, said, "MarkGone")
	require.Contains(t, said, "commit SlaveDrained")
	require.Contains(t, said, "drain grace 0s gone=false", "or the slave would report its tasks as gone")

	w.line("leader")
	require.NotContains(t, w.line("c3"+returns), "MarkGone")
	problems := w.core.Look().Problems()
	require.Len(t, problems, 1)
	require.Equal(t, "slave-not-removed", problems[0].Code)
	require.Equal(t, offer.SeverityWarning, problems[0].Severity)
	require.Regexp(t, "meros volumes move .*meros gone s-1", problems[0].Advice)

	require.Contains(t, w.line("operate gone slave=s-1"), "commit MarkGone")
	require.NotContains(t, severities(w), "slave-not-removed")
}
