package isolation_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/isolation"
)

func TestSetContainerUser(t *testing.T) {
	p := &isolation.Plan{}
	require.ErrorContains(t, p.SetContainerUser(&isolation.User{}), "no user namespace")

	p.IDMap = &isolation.IDMap{RootUID: 1000, RootGID: 100, Base: 500000, Size: 1000}
	require.NoError(t, p.SetContainerUser(&isolation.User{Name: "root", Groups: []int{4}}))
	require.Equal(t, &isolation.User{Name: "root", UID: 1000, GID: 100, Groups: []int{500004}}, p.User)

	db := &isolation.User{Name: "db", UID: 999, GID: 1, Groups: []int{0}}
	require.NoError(t, p.SetContainerUser(db))
	require.Equal(t, &isolation.User{Name: "db", UID: 500999, GID: 500001, Groups: []int{100}}, p.User)

	require.ErrorContains(t, p.SetContainerUser(&isolation.User{UID: 1000}), "user ID 1000 is outside the user namespace (allowed: 0 to 999)")
	require.ErrorContains(t, p.SetContainerUser(&isolation.User{Groups: []int{-1}}), "group ID -1 is outside")
	require.Same(t, db, p.ContainerUser, "a refusal changes nothing")
}
