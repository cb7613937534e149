package slurm

import "fmt"

// Without a PMI server, MPI libraries run each task of a step as rank 0 of 1, and succeed. With these
// variables MPI_Init fails instead. Other programs ignore them, and mpirun overrides
// them for its ranks.
var mpiGuards = []struct{ name, value string }{
	// Open MPI 5 refuses a namespace without a rank.
	{"PMIX_NAMESPACE", "meros-srun-has-no-pmix"},
	// Open MPI 4 reads this file only in a process that has no mpirun, and prints its name.
	{"OMPI_MCA_ess_singleton_server", "file:/meros-use-mpirun-or-in-a-job-srun--mpi=pmix"},
	// MPICH prints an address without a colon, and does not look it up.
	{"PMI_PORT", "meros-use-mpirun-or-in-a-job-srun--mpi=pmi2"},
}

// guardMPI sets the variables for a step of several tasks, unless --mpi=none says that they are independent.
func (c *call) guardMPI(v variables, tasks int) {
	v.removeMPIGuard()
	if tasks <= 1 || c.declinesMPI() || c.startsMPILauncher() {
		return
	}
	for _, guard := range mpiGuards {
		if v[guard.name] == "" {
			v[guard.name] = guard.value
		}
	}
}

// refuseMPIAlone fails if several tasks outside a job would run a program that is linked with MPI.
func (c *call) refuseMPIAlone(v variables, directory string, tasks int) error {
	if tasks <= 1 || c.declinesMPI() || c.startsMPILauncher() {
		return nil
	}

	here := variables{"PWD": directory, "PATH": v["PATH"], "LD_LIBRARY_PATH": v["LD_LIBRARY_PATH"]}
	program, _ := lookPath(c.args[0], directory, v["PATH"]) // only the slaves may have it
	if !linkedMPI().MatchString(here.outputOf("ldd", program)) {
		return nil
	}
	return fmt.Errorf("%s is linked with MPI, and outside a job srun cannot connect its ranks: use sbatch or meros run --mpi, "+
		"or --mpi=none for independent tasks", c.args[0])
}

// removeMPIGuard keeps a task's guard from the steps and jobs that it starts.
func (v variables) removeMPIGuard() {
	for _, guard := range mpiGuards {
		if v[guard.name] == guard.value {
			delete(v, guard.name)
		}
	}
}
