package marathon_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/marathon"
)

func TestPod_InstancesAreSpread(t *testing.T) {
	const pod = `{"id":"/web","scaling":{"kind":"fixed","instances":%d},"containers":[
		{"name":"main","exec":{"command":{"shell":"serve"}},"resources":{"cpus":0.75,"mem":32}},
		{"name":"side","exec":{"command":{"shell":"help"}},"resources":{"cpus":0.75,"mem":32}}]}`
	for name, tc := range map[string]struct{ cpus, scales, want []int }{
		"EqualSlaves":    {cpus: []int{8, 8, 8, 8}, scales: []int{4}, want: []int{1, 1, 1, 1}},
		"OneIsEmptiest":  {cpus: []int{8, 64, 8, 8}, scales: []int{4}, want: []int{1, 1, 1, 1}},
		"OneAtATime":     {cpus: []int{8, 8, 8}, scales: []int{1, 2, 3}, want: []int{1, 1, 1}},
		"MoreThanSlaves": {cpus: []int{8, 8}, scales: []int{4}, want: []int{2, 2}},
		"OnlyOneFits":    {cpus: []int{1, 8, 1}, scales: []int{4}, want: []int{0, 4, 0}},
	} {
		t.Run(name, func(t *testing.T) {
			s := serveZones(t, 1, tc.cpus...)
			for _, instances := range tc.scales {
				_, err := s.ask(marathon.Request{Do: marathon.PutPod, ID: "/web", Force: true, Body: fmt.Appendf(nil, pod, instances)})
				require.NoError(t, err)
				s.c.Until(time.Minute, func() bool { return s.c.Running() == 2*instances })
			}

			perSlave := make([]int, len(tc.cpus))
			for _, p := range s.f.Processes() {
				if p.Task.Command.Value == "serve" && p.Ended.IsZero() {
					perSlave[p.Slave]++
				}
			}
			require.Equal(t, tc.want, perSlave)
		})
	}
}
