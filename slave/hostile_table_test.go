package slave

import (
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// hostile is what a stranger's command, or what it asks for, may try, and where it is shown what comes of that.
var hostile = map[string][]string{
	"writing its own cgroup limits":              {"internal/host/cgrouptree/real_test.go TestATaskCannotChangeItsLimitsNorLeaveItsCgroup"},
	"leaving its cgroup":                         {"internal/host/cgrouptree/real_test.go TestATaskCannotChangeItsLimitsNorLeaveItsCgroup"},
	"ignoring TERM":                              {"internal/host/cgrouptree/real_test.go TestATreeThatIgnoresTERMAndHasLeftItsSessionIsKilled", "internal/host/supervisor/supervisor_test.go TestAPoliteKillIsSIGTERMAndASureOneReachesEverything"},
	"forking twice, to be nobody's child":        {"slave/leftovers_linux_test.go TestNothingIsLeftOfTasksHoweverTheyEnd", "internal/host/supervisor/supervisor_test.go TestWhatATaskLeavesBehindEndsWithIt"},
	"forking a million times":                    {"internal/host/cgrouptree/real_test.go TestAForkBombIsHeldAndKilled", "internal/host/cgrouptree/real_test.go TestAForkBombIsKilledWhereNothingCanBeFrozen", "internal/host/supervisor/supervisor_test.go TestAForkBombIsEnded", "slave/isolators_test.go TestHostileTasksAreKilledToTheLastProcess"},
	"eating memory":                              {"slave/isolators_test.go TestATaskThatUsesTooMuchMemoryFailsWithTheNumbers"},
	"filling the disk":                           {"slave/held_test.go TestATaskThatFillsTheDiskFailsWithTheNumbers"},
	"filling /tmp, or reading what others left":  {"slave/tmp_linux_test.go TestATaskHasTemporaryFoldersOfItsOwn", "internal/host/supervisor/volume_linux_test.go TestALinkInTheSandboxGivesNobodyAnotherTemporaryFolder"},
	"printing for ever without a newline":        {"internal/host/supervisor/attach_linux_test.go TestATaskThatPrintsForEverIsBounded"},
	"replacing stdout by a link or a fifo":       {"slave/hostile_task_test.go TestOutputGoesToAFileOfTheSandboxOnly", "internal/host/supervisor/attach_linux_test.go TestATaskThatReplacesItsOutputHarmsNobody"},
	"a neighbour's sandbox or volume":            {"slave/neighbours_linux_test.go TestATaskSeesNoSandboxAndNoVolumeButItsOwn"},
	"a volume or an image's links over /proc":    {"internal/host/supervisor/volume_linux_test.go TestVolumesAtWrongPathsFailTheStartAndAreNamed", "internal/host/supervisor/volume_linux_test.go TestARootFolderCannotMoveWhatIsMasked"},
	"links in the sandbox to files outside":      {"slave/slave_test.go TestWhatATaskLinksToOrPipesIsNotServed", "isolation/disk/disk_test.go TestEmptyFollowsNoLinkAndRemovesWhatIsClosed"},
	"a sandbox path with colons and newlines":    {"slave/hostile_task_test.go TestAFolderWithAnyNameWillDo"},
	"an unknown user":                            {"slave/hostile_task_test.go TestATaskThatCannotBeStartedSaysWhy"},
	"a NUL in the command":                       {"slave/hostile_task_test.go TestATaskThatCannotBeStartedSaysWhy", "isolation/process/process_test.go TestTextThatTheSystemWouldMisunderstandIsRefused"},
	"3 MiB of arguments":                         {"slave/hostile_task_test.go TestATaskThatCannotBeStartedSaysWhy"},
	"environment names with =":                   {"slave/hostile_task_test.go TestATaskThatCannotBeStartedSaysWhy"},
	"a working directory outside":                {"isolation/process/process_test.go TestASandboxThatLeadsElsewhereIsRefused", "slave/hostile_test.go TestNothingAMasterSendsLeavesTheFolder"},
	"archives with .., absolute names, links":    {"internal/storage/unpack/unpack_test.go TestHostileArchivesAreRefused", "internal/storage/unpack/unpack_test.go TestHostileZipArchivesAreRefused"},
	"archives with devices and setuid bits":      {"internal/storage/unpack/unpack_test.go TestHostileArchivesAreRefused", "internal/storage/unpack/unpack_test.go TestSetuidBitsAndClosedFoldersAreTamed"},
	"archives that are bombs":                    {"internal/storage/unpack/unpack_test.go TestBombsAreStopped"},
	"URLs that lead to loopback or metadata":     {"internal/base/egress/egress_test.go TestPolicyCheck", "isolation/fetch/address_test.go TestFetchRefusesForbiddenAddresses", "isolation/fetch/fetch_test.go TestWhatCannotBeFetchedIsSaidInWords", "isolation/fetch/fetch_test.go TestARedirectToPlainTextIsRefused"},
	"writing over the supervisor's executable":   {"internal/host/supervisor/harden_linux_test.go TestNobodyCanWriteToWhatASupervisorRunsFrom"},
	"speaking to its supervisor":                 {"internal/host/supervisor/harden_linux_test.go TestATaskCannotSpeakToItsSupervisor"},
	"mount, ptrace, bpf, raw sockets":            {"internal/host/supervisor/harden_linux_test.go TestCallsThatNoOrdinaryProgramNeedsAreDenied", "internal/host/supervisor/harden_linux_test.go TestTheFilterDeniesAndNotTheSystem"},
	"damage to what is known of its run":         {"internal/host/supervisor/record_test.go TestNoDamageToARunsFileChangesWhatItSays", "slave/internal/journal/journal_test.go TestAJournalWithAnyBitFlippedIsRefusedOrCutAndSaidSo"},
	"killing its supervisor":                     {"internal/host/supervisor/supervisor_test.go TestAKilledSupervisorIsNoticedAndItsTaskIsEnded", "internal/host/supervisor/pool_linux_test.go TestADeadSupervisorLosesOnlyItsOwnContainers"},
	"a slave that is killed at any moment":       {"slave/child_test.go TestASlaveThatIsKilledAtAnyMomentStartsNothingTwice", "internal/host/supervisor/pool_linux_test.go TestALateSupervisorAndARestartedSlaveStartATaskOnce"},
	"another boot of the machine":                {"slave/damage_test.go TestAfterAnotherBootOfTheMachineTasksAreSaidToBeGone"},
	"a slave that has less to offer than it had": {"slave/damage_test.go TestASlaveWithOtherResourcesAndAttributesIsTheSameSlave"},
}

func TestWhatAStrangersCommandMayTryIsShownSomewhere(t *testing.T) {
	t.Parallel()
	for what, tests := range hostile {
		for _, test := range tests {
			file, name, _ := strings.Cut(test, " ")
			text, err := os.ReadFile("../" + file)
			require.NoError(t, err, what)
			assert.True(t, strings.Contains(string(text), "\nfunc "+name+"(t *testing.T)"), "%s: %s has no %s", what, file, name)
		}
	}
}
