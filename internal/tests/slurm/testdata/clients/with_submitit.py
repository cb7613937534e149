import os
import time

import submitit

from common import across_failover, until


def executor(**parameters):
    e = submitit.AutoExecutor(folder="logs")
    assert e.cluster == "slurm"
    e.update_parameters(slurm_partition="batch", timeout_min=10, slurm_mem="400M", **parameters)
    return e


def state(job):
    return job.watcher.get_state(job.job_id, mode="force").split()[0]


def rank():
    env = submitit.JobEnvironment()
    return env.global_rank, env.num_tasks, env.hostname


def has_succeeded(job):
    assert state(job) in ("UNKNOWN", "PENDING", "RUNNING", "COMPLETED"), (job, job.stderr())
    return job.state == "COMPLETED"


job = executor().submit(across_failover, os.getcwd())
array = executor(slurm_array_parallelism=2).map_array(pow, [2, 3, 4], [2, 2, 2])
gang = executor(nodes=2, tasks_per_node=1).submit(rank)
for j in [job, *array, gang]:
    until(lambda: has_succeeded(j))
assert job.result() == job.job_id
assert [j.result() for j in array] == [4, 9, 16]
ranks, sizes, hosts = zip(*gang.results())
assert (ranks, sizes, sorted(hosts)) == ((0, 1), (2, 2), ["s1", "s2"]), gang.results()
print("succeeded")

job = executor().submit(divmod, 1, 0)
until(lambda: state(job) == "FAILED")
assert "ZeroDivisionError" in str(job.exception())
print("failed")

job = executor().submit(time.sleep, 600)
until(lambda: state(job) == "RUNNING")
job.cancel()
until(lambda: state(job) == "CANCELLED")
assert job.done()
print("cancelled")
