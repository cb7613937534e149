package supervisor

// runStage is not used on Linux, where a child is a fork of the supervisor.
func runStage() int { return exitNotStarted }
