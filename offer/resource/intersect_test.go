package resource_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/offer/resource"
)

func TestResourcesIntersect(t *testing.T) {
	a, b := resource.Must("cpus:2;cpus(db):1;mem:64;ports:[1-5];tags:{x,y}"), resource.Must("cpus:3;disk:1;ports:[4-9];tags:{y,z}")
	want := resource.Must("cpus:2;ports:[4-5];tags:{y}")
	require.Equal(t, want.String(), a.Intersect(b).String())
	require.Equal(t, want.String(), b.Intersect(a).String())
}
