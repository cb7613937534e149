//go:build linux && (amd64 || arm64)

package supervisor

// canShareMemory is true because the child of cloneAndRun uses no stack.
const canShareMemory = true

// cloneAndRun makes the system call trap, which is clone or clone3, and returns the child's PID or
// the negated errno. The child follows the chain of calls from first, and never returns.
//
// It is assembly so that the child runs no compiled Go. Stack checks, and the instrumentation for
// races, coverage and fuzzing, call into a runtime that does not work after a fork. The parent
// tells the scheduler that it may block, as unix.SyscallNoError does.
func cloneAndRun(trap, a1, a2, a3 uintptr, first *call) int
