// Package executor lets you write a custom executor: a program that a slave starts once for a
// framework, and that runs many of its tasks.
//
//	func main() {
//		cfg, err := executor.FromEnvironment()
//		...
//		err = executor.Run(ctx, cfg, myExecutor{})
//	}
//
// The session buffers status updates until the slave has acknowledged them, and reconnects after a
// restart of the slave.
//
// The slave does not run the Check and Health of a custom executor's tasks. An executor that runs
// them itself reports the results in the Check and Healthy fields of a TASK_RUNNING update.
package executor
