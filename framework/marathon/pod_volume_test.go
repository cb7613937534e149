package marathon_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/frameworktest"
	"github.com/meros-project/meros/framework/marathon"
	"github.com/meros-project/meros/offer"
)

func TestPod_ContainersShareAPersistentVolume(t *testing.T) {
	s := serve(t, frameworktest.Config{Slaves: 3})
	s.create(marathon.Request{Do: marathon.CreatePod, Body: []byte(`{"id":"db",
		"volumes":[{"name":"data","persistent":{"size":10}},{"name":"logs","persistent":{"size":5}}],
		"containers":[
			{"name":"main","exec":{"command":{"shell":"serve"}},"volumeMounts":[{"name":"data","mountPath":"data"}]},
			{"name":"backup","exec":{"command":{"shell":"serve"}},
				"volumeMounts":[{"name":"logs","mountPath":"logs"},{"name":"data","mountPath":"from","readOnly":true}]}]}`)})
	s.c.Until(time.Minute, func() bool { return s.leads() && s.c.Running() == 2 })
	main, backup := s.f.Processes()[0], s.f.Processes()[1]
	require.Equal(t, main.Slave, backup.Slave)
	held := map[string]string{}
	for _, r := range main.Task.Resources.Volumes() {
		held[r.Volume.ContainerPath] = r.Volume.ID
	}
	require.Len(t, held, 2)
	require.Equal(t, []offer.Volume{{ContainerPath: "logs", Persistent: held[".volume-logs"]},
		{ContainerPath: "from", ReadOnly: true, Persistent: held["data"]}}, backup.Task.Volumes)
}
