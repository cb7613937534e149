package launcher_test

import (
	"fmt"

	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/framework/launcher/job"
)

// What a launcher accepts, and what it does by default.
func Example_limits() {
	fmt.Println("tasks and bytes of a request:", launcher.MaxRequestTasks, launcher.MaxRequestBytes)
	fmt.Println("bytes of a task, and of its ID:", core.MaxTaskBytes, core.MaxTaskID)
	fmt.Println("bytes of Lineage and Limit.Key:", core.MaxLineage, core.MaxLimitKey)
	fmt.Println("entries of After:", launcher.MaxDependencies)
	fmt.Println("Constraints and AcceptedRoles:", core.MaxConstraints, core.MaxAcceptedRoles)
	fmt.Println("Ports and Volumes:", core.MaxPorts, core.MaxVolumes)
	fmt.Println("highest Priority:", core.MaxPriority)
	fmt.Println("members of an Array:", core.MaxArray)
	fmt.Println("preemptions until Borrow waits for firm room:", core.MaxEvictions)
	fmt.Println("bytes of a signal's payload:", job.MaxSignalPayload)
	fmt.Println("signals of a job, and their bytes:", job.MaxSignals, job.MaxSignalBytes)
	fmt.Println("jobs on a page, by default and at most:", job.DefaultLimit, job.MaxLimit)
	fmt.Println("default Retry.First, Factor and Max:", core.DefaultRetryFirst, core.DefaultRetryFactor, core.DefaultRetryMax)
	fmt.Println("longest default of Unreachable.Replace:", core.DefaultReplace)
	fmt.Println("default KeepFor and KeepAtLeast:", launcher.DefaultKeepFor, launcher.DefaultKeepAtLeast)
	fmt.Println("default KeepCount and KeepBytes:", launcher.DefaultKeepCount, launcher.DefaultKeepBytes)
	// Output:
	// tasks and bytes of a request: 1000 2097152
	// bytes of a task, and of its ID: 983040 240
	// bytes of Lineage and Limit.Key: 1024 255
	// entries of After: 1000
	// Constraints and AcceptedRoles: 32 32
	// Ports and Volumes: 1000 16
	// highest Priority: 1000000
	// members of an Array: 500000
	// preemptions until Borrow waits for firm room: 2
	// bytes of a signal's payload: 16384
	// signals of a job, and their bytes: 100 65536
	// jobs on a page, by default and at most: 100 1000
	// default Retry.First, Factor and Max: 1s 1.15 5m0s
	// longest default of Unreachable.Replace: 5m0s
	// default KeepFor and KeepAtLeast: 24h0m0s 1m0s
	// default KeepCount and KeepBytes: 100000 67108864
}
