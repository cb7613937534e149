// Package slurm is the meros command under the names of Slurm's commands. They translate to the
// masters' launcher, and have no server or state of their own.
//
// A job of sbatch has one task for each of its nodes. Each task runs the agent, which is the slave's
// own executable. The agent of node 0 runs the script and hands out the job's cpus and GPUs to steps.
// For each task of a step, srun connects to the agent of that task's node. Both ends of a connection
// prove by TLS that they have the job's key.
//
// What lists show beyond the launcher's own fields is in the job's labels. The submitter sets them,
// so no right depends on them.
//
// docs/reference/slurm-details.md has the rules that users see.
package slurm
