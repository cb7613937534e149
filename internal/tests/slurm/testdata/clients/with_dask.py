import os

import dask
from dask_jobqueue import SLURMCluster
from distributed import Client

from common import across_failover, reaches, until

# Dask cancels the job of a worker that has left, and on a busy machine it would do so before the job has ended.
dask.config.set({"distributed.deploy.lost-worker-timeout": "10m", "distributed.comm.timeouts.connect": "3m"})


def one_job(**more):
    return SLURMCluster(
        n_workers=1, cores=1, memory="600MB", queue="batch", nanny=False, log_directory="logs", death_timeout=180,
        scheduler_options={"host": "login", "dashboard": False, "dashboard_address": "login:0"}, **more)


def job_of(cluster):
    until(lambda: cluster.workers)
    (job,) = cluster.workers.values()
    until(lambda: job.job_id)
    return job.job_id


with one_job() as cluster, Client(cluster) as client:
    job = job_of(cluster)
    assert client.submit(across_failover, os.getcwd()).result(timeout=300) == job
    client.retire_workers(list(client.nthreads()), close_workers=True)
    reaches(job, "COMPLETED")
print("succeeded")

# Dask never asks for a job's state, so only sacct shows these.
with one_job(job_script_prologue=["exit 3"]) as cluster:
    reaches(job_of(cluster), "FAILED")
print("failed")

with one_job(job_script_prologue=["sleep 600"]) as cluster:
    job = job_of(cluster)
    reaches(job, "RUNNING")
reaches(job, "CANCELLED")
print("cancelled")
