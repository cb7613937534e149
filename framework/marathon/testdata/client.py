"""Uses the Marathon at argv[1] through marathon-python, which raises TypeError on unknown keys."""
import sys
import time

from marathon import MarathonApp, MarathonClient
from marathon.models import MarathonGroup

client = MarathonClient(sys.argv[1], timeout=60)
EMBED = dict(embed_tasks=True, embed_counts=True, embed_deployments=True, embed_readiness=True,
             embed_last_task_failure=True, embed_task_stats=True)


def settle():
    while client.list_deployments():
        time.sleep(0.05)


events = client.event_stream()
assert next(events).event_type == "event_stream_attached"
assert client.ping() == b'"pong"\n'
assert client.get_info().leader == client.get_leader()["leader"]

assert client.create_app("/web", MarathonApp(cmd="serve", cpus=0.1, mem=32, instances=3)).id == "/web"
settle()
assert [app.id for app in client.list_apps(**EMBED)] == ["/ours", "/web"]
tasks = client.get_app("/web", **EMBED).tasks
assert len(tasks) == len(client.list_tasks()) == len(client.list_tasks("/web")) == len(client.list_endpoints()) == 3
assert client.kill_task("/web", tasks[0].id).id == tasks[0].id
assert client.kill_given_tasks([tasks[1].id])
assert client.kill_tasks("/web")

first = client.list_versions("/web")[0]
app = client.get_app("/web")
app.cmd = "other"
client.update_app("/web", app, force=True)
assert client.get_app("/web").cmd == "other"
assert client.get_version("/web", first).cmd == "serve"
client.rollback_app("/web", first, force=True)
client.scale_app("/web", delta=-2, force=True)
assert client.get_app("/web").instances == 1
client.restart_app("/web", force=True)
client.restart_app("/ours", force=True)

client.create_group(MarathonGroup(id="/shop", apps=[MarathonApp(id="/shop/huge", cmd="serve", cpus=99)]))
assert [group.id for group in client.list_groups()] == ["/shop"]
assert client.get_group("/shop").apps[0].cpus == 99
while "/shop/huge" not in [item.app.id for item in client.list_queue(embed_last_unused_offers=True)]:
    time.sleep(0.05)
assert any("/shop/huge" in d.affected_apps for d in client.list_deployments())
client.delete_group("/shop", force=True)
client.delete_app("/web", force=True)

for event in events:
    if event.event_type == "api_post_event":
        MarathonApp.from_json(event.app_definition)
    if event.event_type == "app_terminated_event" and event.app_id == "/web":
        break
else:
    sys.exit("the event stream has ended early")
