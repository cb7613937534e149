package mastercore

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// The task of a slave that was away joins its replacement.
func TestLimit_ARoleAboveItIsAProblem(t *testing.T) {
	w := newWorld(t, Config{})
	w.play("c1 register h1 cpus:4;seats:1", "c2 register h2 cpus:4;seats:1", "operate quota role=a limit=cpus:2;seats:1",
		"c11 subscribe f roles=a timeout=1h can=partitions suppressed=a", "leader",
		"c1 reregister s-1 h1 cpus:4;seats:1 task=f-1/t1/running/cpus:1;seats:1/a")
	require.NotContains(t, w.line("problems"), "role-above-limit")

	w.play("c2 reregister s-2 h2 cpus:4;seats:1 task=f-1/t2/running/cpus:1;seats:1/a")
	require.Contains(t, w.line("problems"), "role-above-limit: a holds more than its limit: seats:2 of 1\n")

	w.play("c2 status f-1 t2 finished u1")
	require.NotContains(t, w.line("problems"), "role-above-limit")
}
