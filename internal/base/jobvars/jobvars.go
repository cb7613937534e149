// Package jobvars names the variables by which a job of sbatch learns from its launcher who it is.
package jobvars

// SlurmAgent is the command of a job of sbatch. The slave starts its own program under that name.
const SlurmAgent = "meros-slurm"

// HasSlurmAgent reports whether this program can act as SlurmAgent. It is set at the start of main.
var HasSlurmAgent bool

const (
	// Number and ArrayNumber are submitted empty, and get the number of the job and of its array.
	Number      = "MEROS_JOB_NUMBER"
	ArrayNumber = "MEROS_ARRAY_NUMBER"
	// Key is submitted with a random value of at least MinKey bytes. In its place each job gets a Token,
	// with which it can view, signal and requeue itself while it runs.
	Key    = "MEROS_JOB_KEY"
	Token  = "MEROS_JOB_TOKEN"
	MinKey = 16
)

// A command with the variable OOMKill set to OneProcess goes on when the kernel kills one of its
// processes for lack of memory. Its task fails for that reason once the command has ended.
const (
	OOMKill    = "MEROS_OOM_KILL"
	OneProcess = "process"
)
