import os
from concurrent.futures import wait

import parsl
from parsl.executors import HighThroughputExecutor
from parsl.jobs.states import JobState
from parsl.launchers import SrunLauncher
from parsl.providers import SlurmProvider

from common import across_failover, reaches, until


def new_provider():
    return SlurmProvider(partition="whole", mem_per_node=1, launcher=SrunLauncher(), cmd_timeout=90)


def state(provider, job):
    return provider.status([job])[0].state


# A provider of its own, so that the test decides when it polls.
direct = new_provider()
direct.script_dir = os.getcwd()


def ends_as(command, wanted):
    job = direct.submit(command, 1)
    until(lambda: state(direct, job) not in (JobState.PENDING, JobState.RUNNING))
    assert state(direct, job) == wanted, direct.status([job])


pilot = HighThroughputExecutor(address="10.77.0.254", max_workers_per_node=1, provider=new_provider())
with parsl.load(parsl.Config(executors=[pilot], usage_tracking=0, strategy="none", strategy_period=0.5)):
    result = parsl.python_app(across_failover)(os.getcwd())
    until(lambda: os.path.exists("running"))
    (block,) = pilot.provider.resources
    # Parsl takes a job that is not listed for completed, so it must be listed, or sacct must fail.
    while not result.done():
        assert state(pilot.provider, block) in (JobState.PENDING, JobState.RUNNING)
        wait([result], timeout=0.3)
    assert result.result() == block

ends_as("true", JobState.COMPLETED)
print("succeeded")

ends_as("exit 3", JobState.FAILED)
print("failed")

reaches(block, "CANCELLED")  # by Parsl, as it shut down
print("cancelled")
