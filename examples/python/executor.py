"""A custom executor that counts the words in each task's data. See scheduler.py.

It keeps every update until the slave acknowledges it, so nothing is lost when the slave restarts.
"""
import base64
import http.client
import json
import os
import re
import sys
import time
import uuid

ME = {
    "framework_id": {"value": os.environ["MESOS_FRAMEWORK_ID"]},
    "executor_id": {"value": os.environ["MESOS_EXECUTOR_ID"]},
}
HEADERS = {
    "Content-Type": "application/json",
    "Authorization": "Bearer " + os.environ.pop("MESOS_EXECUTOR_AUTHENTICATION_TOKEN"),
}
tasks = {}  # by id, until one of the task's updates is acknowledged
updates = {}  # by uuid, until acknowledged


def seconds(name):
    """Reads a duration such as 15mins from the environment."""
    number, unit = re.fullmatch(r"([\d.]+)(\w+)", os.environ.get(name, "0secs")).groups()
    return float(number) * {"ms": 0.001, "secs": 1, "mins": 60, "hrs": 3600}[unit]


def post(kind, **body):
    connection = http.client.HTTPConnection(os.environ["MESOS_AGENT_ENDPOINT"])
    connection.request("POST", "/api/v1/executor", json.dumps({"type": kind, **ME, **body}), HEADERS)
    return connection.getresponse()


def encode(data):
    return base64.b64encode(data).decode()


def report(task_id, state, data=b""):
    status = {"task_id": task_id, "state": state, "source": "SOURCE_EXECUTOR",
              "uuid": encode(uuid.uuid4().bytes), "data": encode(data)}
    updates[status["uuid"]] = {"status": status}
    try:
        post("UPDATE", update={"status": status}).read()
    except (OSError, http.client.HTTPException):
        pass  # the next subscription repeats it


def handle(event):
    if event["type"] == "LAUNCH":
        task = event["launch"]["task"]
        tasks[task["task_id"]["value"]] = task
        report(task["task_id"], "TASK_RUNNING")
        words = base64.b64decode(task.get("data", "")).split()
        time.sleep(len(words) / 10)  # stands for real work
        report(task["task_id"], "TASK_FINISHED", f"{len(words)} words".encode())
    elif event["type"] == "ACKNOWLEDGED":
        updates.pop(event["acknowledged"]["uuid"], None)
        tasks.pop(event["acknowledged"]["task_id"]["value"], None)
    elif event["type"] == "SHUTDOWN":
        sys.exit()
    elif event["type"] == "ERROR":
        sys.exit(event["error"]["message"])


def main():
    connected = time.monotonic()
    while True:
        try:
            stream = post("SUBSCRIBE", subscribe={"unacknowledged_tasks": list(tasks.values()),
                                                  "unacknowledged_updates": list(updates.values())})
            if 400 <= stream.status < 500:
                sys.exit(stream.read().decode())
            if stream.status == 200:
                try:
                    while length := stream.readline():
                        handle(json.loads(stream.read(int(length))))
                finally:
                    connected = time.monotonic()
        except (OSError, http.client.HTTPException):
            pass
        if time.monotonic() - connected > seconds("MESOS_RECOVERY_TIMEOUT"):
            sys.exit("the slave did not come back")
        time.sleep(seconds("MESOS_SUBSCRIPTION_BACKOFF_MAX") / 10)


main()
