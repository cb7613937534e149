package resource

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

// A literal in any order, with an amount in two parts, answers as its canonical form does.
func TestResources_UnsortedLiteral(t *testing.T) {
	literal := func() Resources {
		return Resources{NewScalar(Mem, Units(32)), NewRanges(Ports, Range{9, 9}, Range{1, 2}), NewScalar(CPUs, Units(1)),
			NewScalar(GPUs, 0), NewScalar(Mem, Units(32))}
	}
	r, same, more := literal(), Must("cpus:1;mem:64;ports:[1-2,9-9]"), Must("cpus:2;mem:64;ports:[1-2,9-9]")

	assert.True(t, more.Contains(r))
	assert.True(t, r.Contains(same))
	assert.False(t, r.Contains(more))
	assert.False(t, Must("cpus:1;mem:63;ports:[1-9]").Contains(r))
	assert.False(t, Must("ports:[9-9]").Contains(r[1:2]))
	assert.False(t, more.Contains(Resources{r[1], r[1]}), "a port is there only once")
	assert.True(t, r.ContainsAny(Must("cpus:1")))
	assert.True(t, r.Equal(same))
	assert.True(t, r.Add(Must("cpus:1")).Equal(more))
	assert.Equal(t, same, r.Intersect(more))
	assert.Equal(t, same.Names(), r.Names())
	assert.Equal(t, same.Quantities(), r.Quantities())

	left, _ := more.Sub(r)
	assert.Equal(t, Must("cpus:1"), left)
	left, _ = Must("ports:[1-9]").Sub(r[1:2])
	assert.Equal(t, Must("ports:[3-8]"), left)
	found, _ := more.Find(r)
	assert.Equal(t, same, found)
	assert.Equal(t, literal(), r, "the literal itself stays as it is")
}

func TestQuantities_UnsortedLiteral(t *testing.T) {
	q, more := Quantities{{Mem, 2}, {CPUs, 1}}, Quantities{{CPUs, 2}, {Mem, 4}}
	assert.True(t, q.Fits(more))
	assert.False(t, more.Fits(q))
	assert.Equal(t, Quantities{{CPUs, 3}, {Mem, 6}}, more.Add(q))
	assert.True(t, more.Sub(q).Equal(q))
}
