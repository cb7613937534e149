// Package jobvars names the variables by which a job of sbatch learns from its launcher who it is.
package jobvars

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
