package slurm

// Without a PMIx server, Open MPI 5 runs each task of a step as rank 0 of 1, and succeeds. Given a PMIx
// namespace but no rank, MPI_Init fails instead and advises mpirun. Other programs ignore the variable,
// and mpirun replaces it for its ranks.
const (
	mpiGuardVariable = "PMIX_NAMESPACE"
	mpiGuardValue    = "meros-srun-has-no-pmix"
)

// guardMPI sets the variable for a step of several tasks, unless --mpi=none says that they are independent.
func (c *call) guardMPI(v variables, tasks int) {
	v.removeMPIGuard()
	if tasks > 1 && !c.options.has("mpi") && v[mpiGuardVariable] == "" {
		v[mpiGuardVariable] = mpiGuardValue
	}
}

// removeMPIGuard keeps a task's guard from the steps and jobs that it starts.
func (v variables) removeMPIGuard() {
	if v[mpiGuardVariable] == mpiGuardValue {
		delete(v, mpiGuardVariable)
	}
}
