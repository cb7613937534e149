package jobvars

// The variables that a member of an array gets.
const (
	ArrayID    = "MEROS_ARRAY_ID"
	ArrayIndex = "MEROS_ARRAY_INDEX"
	// SlurmArrayIndex has the index too. Without it a script from Slurm would do the same work in every
	// member, and succeed.
	SlurmArrayIndex = "SLURM_ARRAY_TASK_ID"
)

// Starter is the first argument of a command that the slave's own program sets up. There follow the
// directory, a mode and a file for standard output, the same for standard error, the program, and its
// arguments from the zeroth on. An empty directory or file changes nothing.
const Starter = "meros-job"

// The modes of a file.
const (
	Truncate = "truncate"
	Append   = "append"
	// Replace begins a new file, and keeps the old one under a hidden name. A supervisor that does not
	// know this mode appends.
	Replace = "replace"
)

// The exit statuses of a Starter that fails. They are those of systemd, which programs hardly use.
const (
	ExitDirectory = 200
	ExitOutput    = 209
)
