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
// # Details of jobs
//
// At its time limit, or on scancel, a job gets SIGTERM, and SIGKILL 30 seconds later. Its output
// gets a CANCELLED line that ends in DUE TO TIME LIMIT, DUE TO JOB REQUEUE or ON REQUEST. For other
// causes, such as a preemption, or if no master answers in 2 s, it refers to "meros batch show".
//
// Without --ntasks, these options set the number of tasks, as in Slurm:
//
//   - --gpus=4 --gpus-per-task=1 gives 4.
//   - -N2 --gres=gpu:4 --gpus-per-task=2 gives 2 on each node.
//   - -N1 --sockets-per-node=2 --cores-per-socket=3, or -B 2:3 gives 6; --threads-per-core
//     multiplies too.
//
// Conversely, --ntasks=4 --ntasks-per-gpu=2 asks for two GPUs.
//
// Meros does not know a slave's sockets and cores, so the options for them neither choose slaves
// nor bind tasks. They need a fixed number of nodes, and get a warning where they set nothing. With
// --overcommit each node has the cpus of one task, and the default memory for those cpus.
//
// A singleton waits for the earlier jobs of its user and name, which scontrol lists as afterany; a
// job has at most 1,000 dependencies. Singletons that are submitted at the same moment also run one
// at a time, whatever their accounts.
//
// A restore may forget that a singleton has ended. It then runs again, but not while a later one
// runs, unless either is an array. No singleton waits for a job that the restore has lost
// altogether; "meros status" lists such a job's tasks as task-without-job.
//
// # Details of steps
//
// A task's CUDA_VISIBLE_DEVICES depends on the step's options:
//
//   - With --gpus-per-task, or with --gpus or --gres and one task on each node, it has that many
//     GPUs, those that the fewest other tasks use.
//   - With the job's --ntasks-per-gpu, in a step of all its tasks, it has one GPU, chosen the same
//     way.
//   - With --gres=none, or a count of 0, it has no GPU.
//   - With --gpu-bind=none and several tasks on a node, and in any other case, it has all of the
//     job's GPUs on the node.
//
// srun hands an MPI step to the mpirun beside the library, or else on PATH. Ranks get Slurm's
// variables (except SLURM_GTIDS), their GPUs and --label. The rest follows mpirun: rank 0 alone
// gets the input, one failure ends all ranks, and SIGTERM leaves them about a second. Open MPI 5
// can deadlock after a failure. The step's mpirun is then killed after 5 s, with status 137. Under
// MPICH, a failure before MPI_Init does not end the ranks of a node that starts over 2 s later; set
// --time to bound such a step.
//
// # Thread counts
//
// With a --cpu-limit of two or more, OMP_NUM_THREADS stays unset even for one cpu. If a script on one
// cpu sets it to 1 itself, nested jobs still take that for Meros' value and drop it, unless the
// script unsets _MEROS_THREADS.
//
// # Minor differences from Slurm
//
// Besides the differences in docs/slurm.md, users may notice these:
//
//   - An array's throttle, as in %50, is fixed at submission. A new TimeLimit spares running
//     members.
//   - A step does not wait for --gpus that span several nodes.
//   - A single task goes through mpirun only if it is linked with Open MPI 4.1; for a wrapper,
//     write mpirun -n 1.
//   - MaxRSS is known only once a job has ended, and covers all tasks of a node together.
//   - An out-of-memory kill on a later node makes the job OUT_OF_MEMORY. Slurm gives the job the
//     script's result, COMPLETED or FAILED.
//   - With -p long,debug, SLURM_JOB_PARTITION and sacct keep the whole list after the job has
//     started.
//   - sinfo does not show maintenance windows. sinfo -R knows no user, and a time only for an
//     unreachable slave.
//   - sacct knows a job for 14 days, and prints CANCELLED without by UID. sacct --long leaves out
//     the fields that Meros lacks.
//   - A job's user in lists is the name that sbatch has reported. Rights rest on the principal
//     alone. scancel --user and the other filters select only jobs of sbatch.
//   - sshare lists accounts, without figures of fair share.
//   - A no-break space in an #SBATCH line is refused, except in quotes or a comment.
//   - --clusters must be meros or all. #PBS and #BSUB lines have no effect, and get a warning.
//   - A script that exits with 200 or 209 is shown as one that could not be started.
package slurm
