//go:build unix

package supervisor

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/host/cgrouptree"
	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/offer"
)

var (
	_ accountant = (*cgrouptree.Isolator)(nil)
	_ rssSampler = (*cgrouptree.Isolator)(nil)
)

// countsCPU is an isolator on a kernel that counts cpu time, but no peak of memory.
type countsCPU struct{ isolation.Isolator }

func (countsCPU) Totals(string) (time.Duration, uint64) { return time.Minute, 0 }

// The line is a fixture: a supervisor wrote it, and a later slave must read it.
func TestTotalsOfAStoredExit(t *testing.T) {
	t.Parallel()
	const line = `exit 84cb0a49f062d92a {"Exit":{"Code":3,"Signal":0},"Unknown":false,"Failed":"","Expired":false,"CPUTime":1500000000,"PeakMemory":67108864}` + "\n"
	var rep exitReport
	require.NoError(t, findRecord("run", []byte(line), exitKind, &rep))
	require.Equal(t, exitReport{Exit: offer.Exit{Code: 3}, CPUTime: 1500 * time.Millisecond, PeakMemory: 64 << 20}, rep)
	c := &container{r: &Runner{cfg: Config{Isolation: isolation.Chain{countsCPU{}}}}}
	cpuTime, peakMemory := c.totals(&rep)
	require.Equal(t, time.Minute, cpuTime)
	require.Equal(t, rep.PeakMemory, peakMemory)
}

// samplesRSS is a countsCPU that has sampled 400 bytes.
type samplesRSS struct{ countsCPU }

func (samplesRSS) PeakRSS(string) uint64 { return 400 }

func TestPeakRSS_CapsOnlyTheLargestProcess(t *testing.T) {
	t.Parallel()
	c := &container{r: &Runner{cfg: Config{Isolation: isolation.Chain{samplesRSS{}}}}}
	oneOfFour := &exitReport{PeakMemory: 100}
	_, peakMemory := c.totals(oneOfFour)
	require.EqualValues(t, 400, c.peakRSS(oneOfFour, peakMemory))
	require.EqualValues(t, 500, c.peakRSS(&exitReport{PeakMemory: 900}, 500))
}
