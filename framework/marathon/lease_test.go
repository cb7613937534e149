package marathon_test

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/frameworktest"
	"github.com/meros-project/meros/framework/marathon"
)

// Whatever happens during a cut, the replacement starts only after the instance has ended.
func TestLease_ASingleInstanceNeverRunsTwice(t *testing.T) {
	const (
		common  = `"id":"/one","leaseSeconds":60,"labels":{"MARATHON_SINGLE_INSTANCE_APP":"true"}`
		upgrade = `{"minimumHealthCapacity":0,"maximumOverCapacity":0}`
		exec    = `"exec":{"command":{"shell":"serve"}}`
	)
	app := marathon.Request{Do: marathon.Create, Force: true, Body: []byte(`{` + common + `,"cmd":"serve","upgradeStrategy":` + upgrade + `}`)}
	pod := marathon.Request{Do: marathon.CreatePod, Body: []byte(`{` + common + `,"scheduling":{"upgrade":` + upgrade + `},
		"containers":[{"name":"a",` + exec + `},{"name":"b",` + exec + `}]}`)}
	for name, test := range map[string]struct {
		create   marathon.Request
		tasks    int
		during   []marathon.Request
		failover bool
	}{
		"App":         {create: app, tasks: 1},
		"Pod":         {create: pod, tasks: 2},
		"Failover":    {create: app, tasks: 1, failover: true},
		"PodFailover": {create: pod, tasks: 2, failover: true},
		"Restart":     {create: app, tasks: 1, during: []marathon.Request{{Do: marathon.Restart, ID: "/one"}}},
		"Recreate":    {create: app, tasks: 1, during: []marathon.Request{{Do: marathon.Delete, ID: "/one"}, app}, failover: true},
	} {
		t.Run(name, func(t *testing.T) {
			s := serve(t, frameworktest.Config{Slaves: 1})
			_, err := s.ask(test.create)
			require.NoError(t, err)
			s.c.Run(10 * time.Second)
			require.Equal(t, test.tasks, s.c.Running())
			s.c.AddSlaves(frameworktest.SlaveGroup{Count: 2})
			s.c.Run(5 * time.Second)
			s.c.CutSlave(0, time.Hour)
			s.c.Run(30 * time.Second)
			for _, request := range test.during {
				_, err := s.ask(request)
				require.NoError(t, err)
			}
			if test.failover {
				s.c.KillLeader(time.Second)
				s.f.Restart(s.next())
			}
			s.c.Until(2*time.Minute, func() bool { return len(s.f.Processes()) == 2*test.tasks })
			running := slices.DeleteFunc(s.f.Processes(), func(p frameworktest.Process) bool { return !p.Ended.IsZero() })
			require.Len(t, running, test.tasks)
		})
	}
}
