//go:build integration

package slave

import (
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/proto/transport/memtransport"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/isolation/image"
	"github.com/meros-project/meros/isolation/isolationtest"
	"github.com/meros-project/meros/isolation/namespace"
	"github.com/meros-project/meros/offer"
)

// lookAtCgroups prints the memory limit at the top of /sys/fs/cgroup, the task's cgroup, the root of
// each mount of the memory hierarchy, the number of mounts at /sys, and that of writable cgroup mounts.
const lookAtCgroups = `cd /sys/fs/cgroup
if [ -d memory ]; then file=memory/memory.limit_in_bytes line=:memory: kind=' - cgroup .*memory'; else file=memory.max line=^0:: kind=' - cgroup2 '; fi
echo limit $(cat $file 2>&-) cgroup $(grep $line /proc/self/cgroup | sed 's/.*://') \
roots $(grep "$kind" /proc/self/mountinfo | while read _ _ _ root _; do echo $root; done) \
sys $(grep -c ' /sys r[ow]' /proc/self/mountinfo) writable $(grep -c ' /sys/fs/cgroup[^ ]* rw' /proc/self/mountinfo)`

func TestCgroupView(t *testing.T) {
	t.Parallel()
	testenv.Root(t)
	layout := isolationtest.Image{Programs: []string{"sh", "cat", "grep", "sed", "sleep"}}.Write(t)
	const own = `^limit 100663296 cgroup / roots / sys 1 writable 0\n$`
	for name, c := range map[string]struct {
		config        namespace.Config
		onHostNetwork string
	}{
		"Default":     {onHostNetwork: own},
		"HostCgroups": {namespace.Config{HostCgroups: true}, `^limit (\d{15,} )?cgroup /meros\S+ roots / sys 1 writable 0\n$`},
	} {
		t.Run(name, func(t *testing.T) {
			network := memtransport.New()
			m := newMaster(t, network, "master:5050", 1)
			dir := workDir(t)
			s := startSlave(t, Config{WorkDir: dir, Masters: []string{"master:5050"}, Network: network, Sessions: true,
				Namespace: c.config, Image: image.Config{Store: image.StoreConfig{Folders: []string{layout}}}})
			take(t, "a registration", m.register)
			server := httptest.NewServer(s.Handler())
			defer server.Close()

			for _, id := range []offer.TaskID{"host", "host-image", "none", "none-image"} {
				task, want := sized(command(id, lookAtCgroups+"; exec sleep 1000"), "cpus:1;mem:96"), c.onHostNetwork
				if strings.HasPrefix(string(id), "none") {
					task.Network, want = offer.NetworkNone, own
				}
				if strings.HasSuffix(string(id), "image") {
					task.Image = &offer.Image{Reference: "layout:" + layout}
				}
				m.send(launch(task))
				m.state(id, offer.Running)
				testenv.Eventually(t, "the task has looked", func() bool { return strings.HasSuffix(stdoutOf(t, dir, id), "\n") })
				session, _, _ := ask(t, server, execIn(string(id), lookAtCgroups))
				inExec, _, _ := session.rest()
				session.close()
				m.send(&message.Kill{Framework: "f-1", Task: id})
				m.state(id, offer.Killing)
				m.state(id, offer.Killed)

				require.Regexp(t, want, stdoutOf(t, dir, id), id)
				require.Regexp(t, want, inExec, "exec in %s", id)
			}
			s.stop()
		})
	}
}

// A task still starts if its cgroups are hidden, and does not see them.
func TestCgroupView_Hidden(t *testing.T) {
	t.Parallel()
	testenv.Root(t)
	for name, c := range map[string]struct {
		hidden []string
		look   string
	}{
		"All": {[]string{"/sys/fs/cgroup"}, "test ! -e memory && test ! -e memory.max"},
		// The first path is that of cgroup v1, and the second that of v2.
		"Part": {[]string{"/sys/fs/cgroup/memory", "/sys/fs/cgroup/meros"}, "test ! -e memory/tasks && test ! -e meros/memory.max"},
	} {
		t.Run(name, func(t *testing.T) {
			network := memtransport.New()
			m := newMaster(t, network, "master:5050", 1)
			s := startSlave(t, Config{WorkDir: workDir(t), Masters: []string{"master:5050"}, Network: network,
				Namespace: namespace.Config{Hidden: c.hidden}})
			take(t, "a registration", m.register)
			m.send(launch(command("t", "cd /sys/fs/cgroup && "+c.look)))
			m.state("t", offer.Running)
			m.state("t", offer.Finished)
			s.stop()
		})
	}
}
