package supervisor

import (
	"os"
	"strings"
	"testing"

	"github.com/meros-project/meros/internal/testutil/vm"
)

// TestContainersInVM runs the tests that depend on the kernel on an older one, with cgroup v2.
func TestContainersInVM(t *testing.T) {
	t.Parallel()
	if os.Getenv(apartVariable) != "" {
		t.Skip("a guest does not inherit the variable, so this has run already")
	}

	tests := []string{
		"TestVolumesOfEachKindAreSeenWhereTheTaskWantsThem",
		"TestAContainerWithARootFolderOfItsOwnSeesNothingElse",
		"TestTheKernelsSettingsAreHiddenOrReadOnly",
		"TestARootFolderOfItsOwnSaysTheHostName",
		"TestANetworkOfItsOwnIsALoopback",
		"TestOwnNetworkSeesItsCgroupAndBindsPort80",
		"TestPlannedDevicesAreMadeAndAllowed",
		"TestUserNamespaceRoot",
		"TestUserNamespaceOtherUser",
		"TestAFirstProcessJoinsItsCgroupsByItself",
		"TestATaskThatEndsWhileTheSlaveIsAwayIsToldOnItsReturn",
		"TestATerminalHasASizeThatCanBeChanged",
		"TestGraceHoldsBehindAShell",
		"TestJobSetup_FIFOs",
		"TestJobSetup_LeavesItsOwnFilesToTheStarter",
		"TestHostMounts_LaterOnesReachARunningTask",
	}
	vm.Run(t, "^("+strings.Join(tests, "|")+")$",
		"chown", "chroot", "grep", "id", "ls", "mknod", "readlink", "sed", "setpriv", "stat", "stty", "true", "wc")
}
