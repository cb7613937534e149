package marathonapi

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestDescribeVolumes_AfterARollbackToADefinitionWithoutThem(t *testing.T) {
	sets := []Volumes{{ID: "kv.1", App: "/kv", Slave: "s-1", State: "idle"}}
	require.Equal(t, []string{"the volumes of instance kv.1 (on slave s-1)"}, DescribeVolumes(sets, "/kv", nil))
}
