"""What the clients' programs share. Their jobs import it too."""

import os
import subprocess
import time
from pathlib import Path


def until(condition):
    deadline = time.monotonic() + 300
    while not condition():
        assert time.monotonic() < deadline, subprocess.getoutput("sacct -X")
        time.sleep(0.5)


def across_failover(directory):
    """Runs in a job until the test has replaced the leader, and returns the job's ID."""
    Path(directory, "running").touch()
    until(Path.home().joinpath("failed-over").exists)
    return os.environ["SLURM_JOB_ID"]


def reaches(job, state):
    """Waits until sacct shows the job in this state."""
    until(lambda: subprocess.getoutput(f"sacct -X -n -P -o state -j {job}").startswith(state))
