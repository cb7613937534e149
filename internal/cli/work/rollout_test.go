package work

import (
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/offer"
)

func TestInstanceOf(t *testing.T) {
	t.Parallel()
	const uuid = "1a2b3c4d-0000-4000-8000-0123456789ab"
	for id, want := range map[offer.TaskID]string{"shop_web." + uuid: "/shop/web shop_web.1a2b3c4d", "a.b." + uuid + ".main": "/a.b a.b.1a2b3c4d.main", "run-1a2b": " ", uuid: " "} {
		app, label := instanceOf(id)
		require.Equal(t, want, app+" "+label)
	}
}

func TestPrefixWriter(t *testing.T) {
	t.Parallel()
	var out strings.Builder
	w := &prefixWriter{prefix: "> ", mu: &sync.Mutex{}, out: &out}
	long := strings.Repeat("x", maxLogLine)
	for _, part := range []string{"a", "b\n\nc\r\n", long, "\n", long + "y\nlast"} {
		n, err := w.Write([]byte(part))
		require.NoError(t, err)
		require.Len(t, part, n)
	}
	require.NoError(t, w.flush())
	require.Equal(t, "> ab\n> \n> c\r\n> L\n> L\n> y\n> last\n", strings.ReplaceAll(out.String(), long, "L"))
}

func TestRun_Publish(t *testing.T) {
	t.Parallel()
	spec := launcher.Task{Task: offer.Task{Network: offer.NetworkBridge}}
	mappings, err := (&runFlags{publish: []string{"80", "31053:53/UDP", "31053:53", "443/tcp"}}).publishPorts(&spec)
	require.NoError(t, err)
	require.Equal(t, 2, spec.Ports)
	require.Equal(t, "[31053-31053]", spec.Task.Resources.Ports().String())
	require.Equal(t, []offer.PortMapping{{Host: 31000, Container: 80}, {Host: 31053, Container: 53, UDP: true}, {Host: 31053, Container: 53}, {Host: 31001, Container: 443}},
		launcher.Placed{Ports: []uint64{31000, 31001}}.Mappings(mappings))
	for _, bad := range []string{"", "0", "65536", "99999999999", "1:2:3", ":80", "80/", "80/sctp", "1:2 1:3"} {
		_, err := (&runFlags{publish: strings.Split(bad, " ")}).publishPorts(&spec)
		require.ErrorContains(t, err, "--publish", bad)
	}
	_, err = (&runFlags{publish: []string{"80"}}).publishPorts(&launcher.Task{})
	require.ErrorContains(t, err, "needs --network bridge")
}

func FuzzParsePublish(f *testing.F) {
	f.Add("31080:80/udp")
	f.Fuzz(func(t *testing.T, text string) {
		if m, err := parsePublish(text); err == nil {
			require.NotZero(t, m.Container)
		}
	})
}

func TestRun_EntryPointArguments(t *testing.T) {
	t.Parallel()
	program := func(image string, flag bool, args ...string) (string, error) {
		f := &runFlags{cpus: "1", mem: "1", disk: "0", output: 10, network: "host", image: image, entryArgs: flag}
		task, err := f.task(args)
		if err != nil {
			return "", err
		}
		require.Equal(t, args, task.Command.Arguments)
		return task.Command.Value, nil
	}
	for _, c := range []struct {
		flag        bool
		first, want string
	}{{false, "serve", "serve"}, {true, "serve", ""}, {false, "--port", ""}} {
		got, err := program("redis", c.flag, c.first, "1")
		require.NoError(t, err)
		require.Equal(t, c.want, got)
	}
	_, err := program("", true, "x")
	require.ErrorContains(t, err, "needs --image")
}
