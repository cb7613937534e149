package mastercore

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// Three frameworks make, use, share and destroy two volumes in any order, an operator and the end of tasks beside them. Check holds after every Step:
// nothing uses or is offered what is destroyed, and the allocator has each volume as often as it is held.
func TestAnyUseOfSharedVolumesKeepsTheInvariants(t *testing.T) {
	launched, destroyed := 0, 0
	for seed := range uint64(30) {
		x, y := shareAtRandom(t, rand.New(rand.NewPCG(seed, 3)))
		launched, destroyed = launched+x, destroyed+y
	}
	require.Greater(t, launched, 300)
	require.Greater(t, destroyed, 30)
}

func shareAtRandom(t *testing.T, r *rand.Rand) (launched, destroyed int) {
	pick := func(list ...string) string { return list[r.IntN(len(list))] }
	w := newWorld(t, Config{OfferTimeout: -1})
	var lines []string
	defer func() {
		if t.Failed() {
			t.Logf("lines:\n%s", strings.Join(lines, "\n"))
		}
	}()
	do := func(format string, args ...any) {
		lines = append(lines, fmt.Sprintf(format, args...))
		did := w.line(lines[len(lines)-1])
		launched += strings.Count(did, "launch")
		destroyed += strings.Count(did, "DESTROY disk")
	}
	do("c1 register a cpus:20;disk:100")
	for n := range 3 {
		do("c%d subscribe f%d roles=r can=sharing", 2+n, n)
	}
	for i := range 200 {
		volume := pick("v", "w")
		shared := "disk:10(r|" + volume + "|shared)"
		operation := func(n int) string {
			id := fmt.Sprint(i, "-", n)
			return pick("reserve=disk:10(r)", "create="+shared, "create="+shared, "destroy="+shared, "launch=t"+id,
				fmt.Sprintf("launch=t%s~cpus:1;%s,u%s~cpus:1;%s", id, shared, id, shared),
				fmt.Sprintf("launch=t%s~cpus:1;%s~exec/x%s/cpus:1;%s", id, shared, volume, shared),
				fmt.Sprintf("with=y%s/%s group=t%s~cpus:1;%s,u%s~cpus:1;%s", volume, shared, id, shared, id, shared))
		}
		n := 1 + r.IntN(3)
		f := w.core.frameworks.get(uint32(n))
		switch slot := f.tasks.head; {
		case len(f.offers) > 0 && r.IntN(2) == 0:
			var ids []string
			for _, o := range f.offers[:1+r.IntN(len(f.offers))] {
				ids = append(ids, string(w.core.offerID(o)))
			}
			do("c%d accept %s %s %s %s refuse=0", 1+n, strings.Join(ids, "+"), operation(1), operation(2), operation(3))
		case slot != 0 && r.IntN(3) > 0:
			do("c1 status f-%d %s finished -", n, w.core.tasks.records.get(slot).id())
		case r.IntN(4) == 0:
			do("operate %s slave=s-1 resources=%s", pick("create", "destroy"), shared)
		case r.IntN(20) == 0:
			do("c%d teardown", 1+n)
		default:
			do("c1 exited f-%d %s%s", n, pick("x", "y"), volume)
		}
		do("wait 10ms") // what was refused for a moment is offered again
	}
	return launched, destroyed
}
