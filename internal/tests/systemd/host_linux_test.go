//go:build integration

package systemd

import (
	"fmt"
	"os"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/vm"
)

const tasksCgroup = cgroups + "/meros-tasks.service"

// hostService stands for the network or a shared mount. Tasks see its file while it is up.
const hostService = `[Unit]
Wants=%[1]s.target
Before=%[1]s.target

[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=/bin/sh -c 'sleep %[2]d; : > /usr/lib/%[1]s.up'
ExecStop=/bin/rm /usr/lib/%[1]s.up
`

// addHostServices gives a guest a network, and a shared mount that comes up after it.
func addHostServices(guest *vm.Systemd) {
	for target, delaySeconds := range map[string]int{"network": 0, "remote-fs": 1} {
		stock := "/lib/systemd/system/" + target + ".target"
		guest.Copy(stock, stock)
		guest.Write("/etc/systemd/system/"+target+".service", fmt.Sprintf(hostService, target, delaySeconds))
		guest.Write("/etc/systemd/system/multi-user.target.d/"+target+".conf", "[Unit]\nWants="+target+".service\n")
	}
}

// withOlderTasksUnit calls install while meros-tasks.service has no order, and protects all memory.
func withOlderTasksUnit(t *testing.T, install func()) {
	const path = "/deploy/systemd/meros-tasks.service"
	current := read(t, path) + "\n"
	write(t, path, regexp.MustCompile(`(?m)^After=.*`).ReplaceAllString(current, "")+"MemoryLow=infinity\n")

	install()
	require.Equal(t, "max", read(t, tasksCgroup+"/memory.low"))
	write(t, path, current)
}

// checkCacheIsReclaimed lets a job read a file, and then reads more than the guest's memory.
func checkCacheIsReclaimed(t *testing.T) {
	readHoles := func(mib int64) string {
		path := fmt.Sprint("/usr/lib/holes-", mib)
		write(t, path, "")
		require.NoError(t, os.Truncate(path, mib<<20))
		return "cat " + path + " > /dev/null"
	}
	tasksMiB := func() int { return number(t, read(t, tasksCgroup+"/memory.current")) >> 20 }

	run(t, "meros", "run", "--cpus", "0.5", "--mem", "96", "--", "sh", "-c", readHoles(64))
	require.GreaterOrEqual(t, tasksMiB(), 64)

	run(t, "sh", "-c", readHoles(1024))
	assert.Less(t, tasksMiB(), 48)
	assert.Equal(t, "0", read(t, tasksCgroup+"/memory.low"))
	assert.Equal(t, "0", read(t, tasksCgroup+"/containers/memory.low"))
}

// checkUnitOrder examines the last shutdown and this boot.
func checkUnitOrder(t *testing.T) {
	assert.True(t, inAnySandbox("had-network"), "a task keeps the network while it stops")
	assert.True(t, inAnySandbox("had-mounts"), "a task keeps shared mounts while it stops")

	activeSince := func(unit string) int {
		return number(t, run(t, "systemctl", "show", "--value", "--property=ActiveEnterTimestampMonotonic", unit))
	}
	assert.Greater(t, activeSince("meros-slave.service"), activeSince("remote-fs.service"), "the slave starts after shared mounts")
}

func number(t *testing.T, text string) int {
	t.Helper()
	n, err := strconv.Atoi(strings.TrimSpace(text))
	require.NoError(t, err)
	return n
}
