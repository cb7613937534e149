//go:build integration

package command

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/isolation/isolationtest"
)

// makeFakeGPUs returns a directory with a CDI spec and its device nodes. No driver is behind them:
// opening one fails with ENXIO where that is allowed, and with EPERM where the cgroup denies it.
func makeFakeGPUs(t *testing.T) string {
	const major = 60 // reserved for local use
	testenv.Root(t)
	drivers, err := os.ReadFile("/proc/devices")
	require.NoError(t, err)
	require.NotContains(t, string(drivers), fmt.Sprintf("\n%3d ", major))
	dir := openFolder(t)
	writeCDISpec(t, dir)
	for n := range uint32(3) {
		node := fmt.Sprint(dir, "/gpu", n)
		require.NoError(t, unix.Mknod(node, unix.S_IFCHR, int(unix.Mkdev(major, n))))
		require.NoError(t, os.Chmod(node, 0o666))
	}
	return dir
}

func TestGPUsAreDistinctAcrossASlaveRestart(t *testing.T) {
	t.Parallel()
	dir := makeFakeGPUs(t)
	image := isolationtest.Image{Programs: []string{"sh", "cat", "sleep"}, Config: map[string]any{"Env": []string{"DRIVER=image"}}}.Write(t)
	c := fetchingSlave(t, "--resources", "cpus:2;mem:1024;gpus:3", "--cdi-dir", dir, "--image-folder", image)
	report := `echo "$MEROS_GPUS $DRIVER"; for node in ` + dir + `/gpu? /dev/gpu?; do [ -e $node ] && cat $node 2>&1 || true; done; cat ` + dir + "/libgpu.so.1; echo ready"
	start := func(name string, args ...string) (namedTask, string) {
		task := startTask(t, c, name, "ready\n", append(args, "--", "sh", "-c", report+"; exec sleep 1000")...)
		return task, strings.NewReplacer("cat: ", "", dir, "", ": No such device or address\n", " allowed, ", ": Operation not permitted\n", " denied, ").Replace(task.stdout.String())
	}

	first, saw := start("first", "--gpus", "1")
	require.Equal(t, "example.com/gpu=0 550\n/gpu0 allowed, /gpu1 denied, /gpu2 denied, driver\nready\n", saw)
	second, saw := start("second", "--gpus", "1", "--image", "layout:"+image)
	require.Equal(t, "example.com/gpu=1 550\n/dev/gpu1 allowed, driver\nready\n", saw)
	require.Contains(t, first.exec(report), dir+"/gpu0: No such device or address\ncat: "+dir+"/gpu1: Operation not permitted")

	c.slaves[0].kill()
	c.slaves[0].start()
	third, saw := start("third", "--gpus", "1", "--image", "layout:"+image)
	require.Equal(t, "example.com/gpu=2 550\n/dev/gpu2 allowed, driver\nready\n", saw)
	require.Contains(t, second.exec(report), "/dev/gpu1: No such device or address")

	second.stop()
	fourth, saw := start("fourth", "--gpus", "1", "--image", "layout:"+image)
	require.Contains(t, saw, "/dev/gpu1 allowed")
	for _, task := range []namedTask{first, third, fourth} {
		task.stop()
	}
}

// writeCDISpec describes three GPUs whose nodes are dir/gpuN. The first has the same path in a
// container, as a task without an image needs; the others are at /dev/gpuN.
func writeCDISpec(t *testing.T, dir string) {
	spec := fmt.Sprintf(`cdiVersion: 0.6.0
kind: example.com/gpu
containerEdits:
  env: [DRIVER=550]
  mounts: [{hostPath: %[1]s/libgpu.so.550, containerPath: %[1]s/libgpu.so.550, options: [ro, bind]}]
devices:
- {name: "0", containerEdits: {deviceNodes: [{path: %[1]s/gpu0}]}}
- {name: "1", containerEdits: {deviceNodes: [{path: /dev/gpu1, hostPath: %[1]s/gpu1}]}}
- {name: "2", containerEdits: {deviceNodes: [{path: /dev/gpu2, hostPath: %[1]s/gpu2}]}}
`, dir)
	require.NoError(t, os.WriteFile(dir+"/gpus.yaml", []byte(spec), 0o644))
	require.NoError(t, os.WriteFile(dir+"/libgpu.so.550", []byte("driver\n"), 0o644))
	require.NoError(t, os.Symlink("libgpu.so.550", dir+"/libgpu.so.1"))
}
