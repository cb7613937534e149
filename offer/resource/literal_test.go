package resource_test

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/meros-project/meros/offer/resource"
)

// A literal in any order, with an amount in two parts, answers as its canonical form does.
func TestResources_UnsortedLiteral(t *testing.T) {
	literal := func() resource.Resources {
		return resource.Resources{resource.NewScalar(resource.Mem, resource.Units(32)), resource.NewRanges(resource.Ports, resource.Range{9, 9}, resource.Range{1, 2}), resource.NewScalar(resource.CPUs, resource.Units(1)),
			resource.NewScalar(resource.GPUs, 0), resource.NewScalar(resource.Mem, resource.Units(32))}
	}
	r, same, more := literal(), resource.Must("cpus:1;mem:64;ports:[1-2,9-9]"), resource.Must("cpus:2;mem:64;ports:[1-2,9-9]")

	assert.True(t, more.Contains(r))
	assert.True(t, r.Contains(same))
	assert.False(t, r.Contains(more))
	assert.False(t, resource.Must("cpus:1;mem:63;ports:[1-9]").Contains(r))
	assert.False(t, resource.Must("ports:[9-9]").Contains(r[1:2]))
	assert.False(t, more.Contains(resource.Resources{r[1], r[1]}), "a port is there only once")
	assert.True(t, r.ContainsAny(resource.Must("cpus:1")))
	assert.True(t, r.Equal(same))
	assert.True(t, r.Add(resource.Must("cpus:1")).Equal(more))
	assert.Equal(t, same, r.Intersect(more))
	assert.Equal(t, same.Names(), r.Names())
	assert.Equal(t, same.Quantities(), r.Quantities())

	left, _ := more.Sub(r)
	assert.Equal(t, resource.Must("cpus:1"), left)
	left, _ = resource.Must("ports:[1-9]").Sub(r[1:2])
	assert.Equal(t, resource.Must("ports:[3-8]"), left)
	found, _ := more.Find(r)
	assert.Equal(t, same, found)
	assert.Equal(t, literal(), r, "the literal itself stays as it is")
}

func TestQuantities_UnsortedLiteral(t *testing.T) {
	q, more := resource.Quantities{{resource.Mem, 2}, {resource.CPUs, 1}}, resource.Quantities{{resource.CPUs, 2}, {resource.Mem, 4}}
	assert.True(t, q.Fits(more))
	assert.False(t, more.Fits(q))
	assert.Equal(t, resource.Quantities{{resource.CPUs, 3}, {resource.Mem, 6}}, more.Add(q))
	assert.True(t, more.Sub(q).Equal(q))
}
