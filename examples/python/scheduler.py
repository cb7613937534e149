"""A framework in Python's standard library alone: scheduler.py MASTER TEXT...

It runs one task for each TEXT, one after the other, on the executor in executor.py. MASTER is the
HOST:PORT of the leading master. Slaves need python3.
"""
import base64
import http.client
import json
import pathlib
import sys

master, texts = sys.argv[1], sys.argv[2:]
program = pathlib.Path(__file__).with_name("executor.py").read_text()


def resources(cpus, mem):
    return [{"name": name, "type": "SCALAR", "scalar": {"value": value}}
            for name, value in (("cpus", cpus), ("mem", mem))]


EXECUTOR = {
    "executor_id": {"value": "counter"},
    "resources": resources(0.5, 64),
    "command": {"shell": False, "value": "python3", "arguments": ["python3", "-c", program]},
}


def post(call, headers):
    connection = http.client.HTTPConnection(master)
    connection.request("POST", "/api/v1/scheduler", json.dumps(call), {"Content-Type": "application/json", **headers})
    response = connection.getresponse()
    if response.status not in (200, 202):
        sys.exit(f"{call['type']}: {response.status} {response.read().decode()}")
    return response


def call(kind, **body):
    post({"type": kind, "framework_id": framework, **body}, {"Mesos-Stream-Id": stream.headers["Mesos-Stream-Id"]})


info = {"user": "", "name": "word count", "checkpoint": True, "capabilities": [{"type": "PARTITION_AWARE"}]}
stream = post({"type": "SUBSCRIBE", "subscribe": {"framework_info": info}}, {})
done, running = 0, None
while length := stream.readline():
    event = json.loads(stream.read(int(length)))
    if event["type"] == "SUBSCRIBED":
        framework = event["subscribed"]["framework_id"]
    elif event["type"] == "OFFERS":
        for offer in event["offers"]["offers"]:
            operations = []
            if not running:
                running = {"value": f"count-{done + 1}"}
                task = {"name": "count", "task_id": running, "agent_id": offer["agent_id"], "executor": EXECUTOR,
                        "resources": resources(0.1, 32), "data": base64.b64encode(texts[done].encode()).decode()}
                operations = [{"type": "LAUNCH", "launch": {"task_infos": [task]}}]
            call("ACCEPT", accept={"offer_ids": [offer["id"]], "operations": operations, "filters": {"refuse_seconds": 60}})
    elif event["type"] == "UPDATE":
        status = event["update"]["status"]
        if "uuid" in status:
            call("ACKNOWLEDGE", acknowledge={key: status[key] for key in ("agent_id", "task_id", "uuid")})
        if status["task_id"] != running:
            continue  # an update can arrive twice
        result = base64.b64decode(status.get("data", "")).decode()
        print(running["value"], status["state"], result or status.get("message", ""), flush=True)
        if status["state"] == "TASK_RUNNING":
            continue
        done, running = done + 1, None
        if status["state"] != "TASK_FINISHED" or done == len(texts):
            call("TEARDOWN")
            sys.exit(status["state"] != "TASK_FINISHED")
        call("REVIVE")
    elif event["type"] == "ERROR":
        sys.exit(event["error"]["message"])
sys.exit("the master closed the subscription")
