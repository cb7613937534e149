//go:build integration

package sched

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

const cleanPods = `name,cpu_milli,memory_mib,num_gpu,gpu_milli,gpu_spec,qos,pod_phase,creation_time,deletion_time,scheduled_time
a,6000,1024,1,460,,LS,Running,50,200,60
b,500,0,0,0,,BE,Failed,10,30,10
c,1000,64,8,1000,,BE,Pending,70,90,
`

func TestParsePods(t *testing.T) {
	want := []Pod{{Size{500, 0, 0}, BestEffort, 10 * time.Second, 20 * time.Second},
		{Size{6000, 1024, 1}, LatencySensitive, 50 * time.Second, 140 * time.Second}}
	for name, text := range map[string]string{
		"clean":        cleanPods,
		"BOM and CRLF": "\ufeff" + strings.NewReplacer("\n", "\r\n", "name", `"name"`).Replace(cleanPods),
		"upper case":   strings.ToUpper(cleanPods),
		"number forms": strings.ReplaceAll(cleanPods, ",6000,", ", 6e3 ,"),
	} {
		pods, err := ParsePods(strings.NewReader(text))
		require.NoError(t, err, name)
		require.Equal(t, want, pods, name)
	}
}

func TestParsePods_Errors(t *testing.T) {
	for _, c := range []struct{ old, new, want string }{
		{"qos", "class", "the header has no column qos"},
		{"LS", "gold", `line 2: qos is "gold" (allowed: be, burstable, ls, guaranteed)`},
		{",500,", ",-1,", `line 3: cpu_milli is "-1" (allowed: a number from 1 to 1000000000)`},
		{",200,", ",59,", `line 2: deletion_time is "59" (allowed: a number from 60 to`},
		{",Failed", "", "line 3: wrong number of fields"},
	} {
		_, err := ParsePods(strings.NewReader(strings.Replace(cleanPods, c.old, c.new, 1)))
		require.ErrorContains(t, err, c.want)
	}
}

func TestPickNodes(t *testing.T) {
	nodes, err := ParseNodes(strings.NewReader("sn,cpu_milli,memory_mib,gpu\na,1,1,8\nb,2,2,0\nc,3,3,2\nd,4,4,8\ne,5,5,2\n"))
	require.NoError(t, err)
	picked, err := PickNodes(nodes, 2)
	require.NoError(t, err)
	require.Equal(t, []Size{{5, 5, 2}, {4, 4, 8}}, picked)
	_, err = PickNodes(nodes, 5)
	require.EqualError(t, err, "5 machines are wanted, but the table has 4 with GPUs")
}

func FuzzParsePods(f *testing.F) {
	f.Add(cleanPods)
	f.Add("gpu,memory_mib,cpu_milli\n1,2,3\n")
	f.Fuzz(func(t *testing.T, text string) {
		sizes, err := ParseNodes(strings.NewReader(text))
		if err != nil {
			sizes = nil
		}
		if pods, err := ParsePods(strings.NewReader(text)); err == nil {
			for _, p := range pods {
				require.GreaterOrEqual(t, p.Run, time.Duration(0))
				require.NotEmpty(t, p.Class.String())
				sizes = append(sizes, p.Size)
			}
		}
		for _, s := range sizes {
			require.True(t, s.holds(Size{MilliCPUs: 1}), "%v", s)
		}
	})
}
