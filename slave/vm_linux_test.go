package slave

import (
	"testing"

	"github.com/meros-project/meros/internal/testutil/vm"
)

// What holds tasks is different where a machine has cgroups of version 2 alone.
func TestUnderAKernelOfItsOwn(t *testing.T) {
	vm.Run(t, "^(TestATaskThatUsesTooMuchMemoryFailsWithTheNumbers|TestHostileTasksAreKilledToTheLastProcess)$", "dd", "setsid")
}
