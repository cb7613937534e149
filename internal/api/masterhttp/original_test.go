package masterhttp_test

import (
	"cmp"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/framework/clustertest"
	"github.com/meros-project/meros/internal/api/masterhttp"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/master"
	"github.com/meros-project/meros/offer/resource"
	"github.com/meros-project/meros/slave"
)

func TestMain(m *testing.M) {
	slave.Supervise(nil)
	os.Exit(m.Run())
}

// A behaviour is something that a scheduler of Mesos 1.11 can see. What the original does was read
// from the named file of its repository; the original was not run.
type behaviour struct {
	file, name string
	observe    func(p *probe) string
	original   string
	// If Meros differs, meros is its result, and row is the first cell of a row in migration.md.
	meros, row string
}

// The first cells of the rows in migration.md.
const (
	rowUnknownID = "`SUBSCRIBE` with an ID that the cluster never issued"
	rowTimeout   = "`failover_timeout`"
	rowNoRoles   = "`MULTI_ROLE` without roles"
	rowKill      = "`KILL` with another slave's ID"
	rowGrace     = "a negative grace period"
	rowNoBody    = "a call that has a `type` but no payload"
)

func posts(body string, headers ...string) func(*probe) string {
	return func(p *probe) string { return p.status(body, headers...) }
}

// negotiates returns the form of the stream that an Accept header gets.
func negotiates(accept string) func(*probe) string {
	return func(p *probe) string {
		response := p.post(p.expand(`{"type": "SUBSCRIBE", "subscribe": {`+frameworkInfo("", inRole)+`}}`), "Accept", accept)
		defer response.Body.Close()
		return response.Header.Get("Content-Type")
	}
}

func (s *session) outcome() string { return cmp.Or(s.refusal, "SUBSCRIBED") }

func subscribes(fields string, more ...string) func(*probe) string {
	return func(p *probe) string { return p.subscribe("", fields, more...).outcome() }
}

func calls(kind, fields string) func(*probe) string {
	return func(p *probe) string { return p.subscribe("", inRole).call(kind, fields) }
}

func tearsDownWith(stream string) func(*probe) string {
	return func(p *probe) string {
		s := p.subscribe("", inRole)
		s.stream = stream
		return s.call("TEARDOWN", "")
	}
}

func updates(fields string, more ...string) func(*probe) string {
	return func(p *probe) string { return p.subscribe("", inRoles).updateFramework(fields, more...) }
}

// afterOffer reports whether a framework gets offers again after it has answered its first.
func afterOffer(answer func(s *session, ids string)) func(*probe) string {
	return func(p *probe) string {
		s := p.subscribe("", inRoles)
		answer(s, offerIDs(s.offer()))
		return s.getsOffers()
	}
}

const (
	forAnHour  = `, "filters": {"refuse_seconds": 3600}`
	noFilter   = `, "filters": {"refuse_seconds": 0}`
	suppressed = `"suppressed_roles": ["ROLE"]`
)

// launches returns the first status after an ACCEPT of one task.
func launches(cpus float64, fields string) func(*probe) string {
	return func(p *probe) string {
		s := p.subscribe("", inRole)
		s.launch(offerIDs(s.offer()), s.task("t", cpus, fields))
		return describe(s.update())
	}
}

func launchesOnOfferTwice(fields string) func(*probe) string {
	return func(p *probe) string {
		s := p.subscribe("", fields)
		o := s.offer()
		s.launch(offerIDs(o, o), s.task("t", 1, sleeper))
		return describe(s.update())
	}
}

// asksForUnknown reconciles a task that never existed. The agent "own" is the real one.
func asksForUnknown(fields, agent string) func(*probe) string {
	return func(p *probe) string {
		s := p.subscribe("", fields)
		s.offer()
		return s.reconcile("nobody", strings.ReplaceAll(agent, "own", s.agent))
	}
}

func hostIs(role, host string) string {
	return fmt.Sprintf(`"offer_constraints": {"role_constraints": {%q: {"groups": [{"attribute_constraints": [
		{"selector": {"pseudoattribute_type": "HOSTNAME"}, "predicate": {"text_equals": {"value": %q}}}]}]}}}`, role, host)
}

var requests = []behaviour{
	{file: "scheduler_http_api_tests.cpp", name: "NoContentType", observe: posts(subscribe, "Content-Type", ""), original: "400"},
	{file: "scheduler_http_api_tests.cpp", name: "OtherContentType", observe: posts(subscribe, "Content-Type", "application/xml"), original: "415"},
	{file: "scheduler_http_api_tests.cpp", name: "NotACall", observe: posts(`{"colour": "red"}`), original: "400"},
	{file: "scheduler_http_api_tests.cpp", name: "NotJSON", observe: posts("hello"), original: "400"},
	{file: "scheduler_http_api_tests.cpp", name: "NotProtobuf", observe: posts("hello", "Content-Type", "application/x-protobuf"), original: "400"},
	{file: "scheduler_http_api_tests.cpp", name: "AcceptsNeither", observe: posts(subscribe, "Accept", "text/html"), original: "406"},
	{file: "scheduler_http_api_tests.cpp", name: "NoAccept", observe: negotiates(""), original: "application/json"},
	{file: "scheduler_http_api_tests.cpp", name: "AcceptsAny", observe: negotiates("*/*"), original: "application/json"},
	{file: "scheduler_http_api_tests.cpp", name: "AcceptsProtobuf", observe: negotiates("application/x-protobuf"), original: "application/x-protobuf"},
	{file: "scheduler_http_api_tests.cpp", name: "SubscribeWithStream", observe: posts(subscribe, "Mesos-Stream-Id", "x"), original: "400"},
	{file: "scheduler_http_api_tests.cpp", name: "NoStream", observe: tearsDownWith(""), original: "400"},
	{file: "scheduler_http_api_tests.cpp", name: "WrongStream", observe: tearsDownWith("x"), original: "400"},
	{file: "scheduler_http_api_tests.cpp", name: "ShortUUID", observe: calls("ACKNOWLEDGE", taskRef("t", "s")+`, "uuid": "AAAA"`), original: "400"},
	{file: "scheduler_http_api_tests.cpp", name: "InvalidRole", observe: subscribes(`"role": "/a"`), original: "ERROR"},
	{file: "scheduler_http_api_tests.cpp", name: "Heartbeat", original: "HEARTBEAT", observe: func(p *probe) string {
		return p.subscribe("", inRole).take("HEARTBEAT", "OFFERS").GetType().String()
	}},
	{file: "scheduler_http_api_tests.cpp", name: "Get", original: "405 POST", observe: func(p *probe) string {
		response, err := http.Get(p.url + masterhttp.SchedulerPath)
		require.NoError(p.t, err)
		defer response.Body.Close()
		return fmt.Sprint(response.StatusCode, " ", response.Header.Get("Allow"))
	}},
	{file: "http.cpp", name: "TypeUnknown", observe: calls("UNKNOWN", ""), original: "501"},
	{file: "scheduler_tests.cpp", name: "Request", observe: calls("REQUEST", " "), original: "202"},
	{file: "validation.cpp", name: "NoKill", observe: calls("KILL", ""), original: "400"},
	{file: "validation.cpp", name: "NoReconcile", observe: calls("RECONCILE", ""), original: "400"},
	{file: "validation.cpp", name: "NoRequest", observe: calls("REQUEST", ""), original: "400", meros: "202", row: rowNoBody},
	{file: "validation.cpp", name: "NoOperations", observe: calls("RECONCILE_OPERATIONS", ""), original: "400", meros: "202", row: rowNoBody},
	{file: "validation.cpp", name: "NoInverseOffers", observe: calls("ACCEPT_INVERSE_OFFERS", ""), original: "400", meros: "202", row: rowNoBody},
	{file: "master_validation_tests.cpp", name: "RolesWithoutCapability", observe: subscribes(`"roles": ["ROLE"]`), original: "ERROR"},
	{file: "master_validation_tests.cpp", name: "RoleWithCapability", observe: subscribes(multiRole + ", " + inRole), original: "ERROR"},
	{file: "master_validation_tests.cpp", name: "RepeatedRole", observe: subscribes(multiRole + `, "roles": ["ROLE", "ROLE"]`), original: "ERROR"},
	{file: "validation.cpp", name: "SuppressesOtherRole", observe: subscribes(inRoles, `"suppressed_roles": ["other"]`), original: "ERROR"},
	{file: "validation.cpp", name: "SuppressesWithoutRoles", observe: subscribes(multiRole, suppressed), original: "ERROR", meros: "SUBSCRIBED", row: rowNoRoles},
	{file: "master_tests.cpp", name: "EmptyID", observe: subscribes(inRole + `, "id": {"value": ""}`), original: "SUBSCRIBED"},
	{file: "master_tests.cpp", name: "HugeTimeout", observe: subscribes(inRole + `, "failover_timeout": 1e17`), original: "ERROR", meros: "SUBSCRIBED", row: rowTimeout},
	{file: "validation.cpp", name: "NegativeTimeout", observe: subscribes(inRole + `, "failover_timeout": -1`), original: "SUBSCRIBED", meros: "ERROR", row: rowTimeout},
}

var failovers = []behaviour{
	{file: "scheduler_tests.cpp", name: "Failover", original: "true ERROR 400", observe: func(p *probe) string {
		old := p.subscribe("", durable)
		next := p.subscribe(old.id, durable)
		told := old.take("ERROR").GetType()
		old.awaitEnd()
		return fmt.Sprint(next.id == old.id, " ", told, " ", old.call("REVIVE", ""))
	}},
	{file: "fault_tolerance_tests.cpp", name: "OffersAfterFailover", original: "offers", observe: func(p *probe) string {
		old := p.subscribe("", durable)
		old.offer()
		return p.subscribe(old.id, durable).getsOffers()
	}},
	{file: "fault_tolerance_tests.cpp", name: "KillByReplacedScheduler", original: "400 TASK_RUNNING REASON_RECONCILIATION", observe: func(p *probe) string {
		old := p.running(durable)
		next := p.subscribe(old.id, durable)
		old.awaitEnd()
		return old.call("KILL", taskRef("t", "")) + " " + next.reconcile("t", "")
	}},
	{file: "http.cpp", name: "CallWhileDisconnected", original: "403", observe: func(p *probe) string {
		s := p.subscribe("", durable)
		s.disconnect()
		return s.call("REVIVE", "")
	}},
	{file: "master.cpp", name: "UnknownID", original: "SUBSCRIBED", meros: "ERROR", row: rowUnknownID, observe: func(p *probe) string {
		return p.subscribe("from-elsewhere", inRole).outcome()
	}},
	{file: "http_fault_tolerance_tests.cpp", name: "OtherPrincipal", original: "ERROR", observe: func(p *probe) string {
		s := p.subscribe("", durable+`, "principal": "a"`)
		s.disconnect()
		return p.subscribe(s.id, durable+`, "principal": "b"`).outcome()
	}},
	{file: "validation.cpp", name: "UserStays", original: "SUBSCRIBED", observe: func(p *probe) string {
		s := p.subscribe(p.subscribe("", durable+`, "user": "a"`).id, durable+`, "user": "b", "hostname": "second"`)
		p.awaitState("/frameworks?framework_id="+s.id, `"hostname":"second"`)
		p.awaitState("/frameworks?framework_id="+s.id, `"user":"a"`)
		return s.outcome()
	}},
	{file: "http_fault_tolerance_tests.cpp", name: "AfterTimeout", original: "ERROR", observe: func(p *probe) string {
		s := p.running(inRole + `, "failover_timeout": 0.01`)
		require.NoError(p.t, s.body.Close())
		p.awaitState("/tasks?framework_id="+s.id, "TASK_KILLED")
		return p.subscribe(s.id, inRole).outcome()
	}},
	{file: "http_fault_tolerance_tests.cpp", name: "AfterTeardown", original: "400 ERROR", observe: func(p *probe) string {
		s := p.running(durable)
		s.must("TEARDOWN", "")
		s.awaitEnd()
		p.awaitState("/tasks?framework_id="+s.id, "TASK_KILLED")
		return s.call("REVIVE", "") + " " + p.subscribe(s.id, durable).outcome()
	}},
	{file: "http_fault_tolerance_tests.cpp", name: "UpdateIsRepeated", original: "true", observe: func(p *probe) string {
		old := p.subscribe("", durable)
		first := old.start(sleeper)
		return fmt.Sprint(slices.Equal(first.GetUuid(), p.subscribe(old.id, durable).update().GetUuid()))
	}},
	{file: "master_validation_tests.cpp", name: "RoleChanges", original: "offers", observe: func(p *probe) string {
		return p.subscribe(p.subscribe("", multiRole+`, "roles": ["other"], "failover_timeout": 600`).id, inRoles).getsOffers()
	}},
	{file: "update_framework_tests.cpp", name: "User", observe: updates(inRoles + `, "user": "other"`), original: "400"},
	{file: "update_framework_tests.cpp", name: "Principal", observe: updates(inRoles + `, "principal": "other"`), original: "400"},
	{file: "update_framework_tests.cpp", name: "Checkpoint", observe: updates(inRoles + `, "checkpoint": true`), original: "400"},
	{file: "update_framework_tests.cpp", name: "MutableFields", observe: updates(inRoles + `, "hostname": "h", "failover_timeout": 5`), original: "200"},
	{file: "update_framework_tests.cpp", name: "ConstraintOfOtherRole", observe: updates(inRoles, hostIs("other", "h")), original: "400"},
}

var offers = []behaviour{
	{file: "scheduler_tests.cpp", name: "Decline", original: "no offers", observe: afterOffer(func(s *session, ids string) { s.must("DECLINE", ids+forAnHour) })},
	{file: "scheduler_tests.cpp", name: "DeclineWithoutFilter", original: "offers", observe: afterOffer(func(s *session, ids string) { s.must("DECLINE", ids+noFilter) })},
	{file: "master.cpp", name: "AcceptOfNothing", original: "no offers", observe: afterOffer(func(s *session, ids string) { s.must("ACCEPT", ids+forAnHour) })},
	{file: "scheduler_tests.cpp", name: "FilterExpires", original: "true", observe: func(p *probe) string {
		s := p.subscribe("", inRole)
		first := s.offer()
		s.decline(first, 0.05)
		return fmt.Sprint(fmt.Sprint(first.GetResources()) == fmt.Sprint(s.offer().GetResources()))
	}},
	{file: "scheduler_tests.cpp", name: "Revive", original: "offers", observe: afterOffer(func(s *session, ids string) {
		s.must("DECLINE", ids+forAnHour)
		s.must("REVIVE", "")
	})},
	{file: "master.cpp", name: "ReviveWithOtherRole", original: "no offers", observe: afterOffer(func(s *session, ids string) {
		s.must("DECLINE", ids+forAnHour)
		s.must("REVIVE", `"roles": ["ROLE", "other"]`)
	})},
	{file: "scheduler_tests.cpp", name: "Suppress", original: "no offers", observe: afterOffer(func(s *session, ids string) {
		s.must("SUPPRESS", "")
		s.must("DECLINE", ids+noFilter)
	})},
	{file: "master.cpp", name: "SuppressWithOtherRole", original: "offers", observe: afterOffer(func(s *session, ids string) {
		s.must("SUPPRESS", `"roles": ["ROLE", "other"]`)
		s.must("DECLINE", ids+noFilter)
	})},
	{file: "scheduler_tests.cpp", name: "SubscribeSuppressed", original: "no offers", observe: func(p *probe) string {
		return p.subscribe("", inRoles, suppressed).getsOffers()
	}},
	{file: "scheduler_tests.cpp", name: "ReviveSuppressed", original: "offers", observe: func(p *probe) string {
		s := p.subscribe("", inRoles, suppressed)
		s.must("REVIVE", `"roles": ["ROLE"]`)
		return s.getsOffers()
	}},
	{file: "scheduler_tests.cpp", name: "ResubscribeSuppressed", original: "no offers", observe: func(p *probe) string {
		old := p.subscribe("", durable)
		old.offer()
		return p.subscribe(old.id, durable, suppressed).getsOffers()
	}},
	{file: "update_framework_tests.cpp", name: "UnsuppressClearsFilters", original: "offers", observe: afterOffer(func(s *session, ids string) {
		s.must("DECLINE", ids+forAnHour)
		s.updateFramework(inRoles, suppressed)
		s.updateFramework(inRoles)
	})},
	{file: "hierarchical.cpp", name: "UpdateEndsSuppressCall", original: "offers", observe: afterOffer(func(s *session, ids string) {
		s.must("DECLINE", ids+forAnHour)
		s.must("SUPPRESS", "")
		s.updateFramework(inRoles)
	})},
	{file: "hierarchical.cpp", name: "UpdateKeepsFilters", original: "no offers", observe: afterOffer(func(s *session, ids string) {
		s.must("SUPPRESS", "")
		s.must("REVIVE", "")
		s.must("DECLINE", ids+forAnHour)
		s.updateFramework(inRoles)
	})},
	{file: "update_framework_tests.cpp", name: "AddRole", original: "true", observe: func(p *probe) string {
		s := p.subscribe("", multiRole)
		s.updateFramework(inRoles)
		return fmt.Sprint(s.offer().GetAllocationInfo().GetRole() == p.role)
	}},
	{file: "update_framework_tests.cpp", name: "AddSuppressedRole", original: "200 no offers", observe: func(p *probe) string {
		s := p.subscribe("", multiRole)
		return s.updateFramework(inRoles, suppressed) + " " + s.getsOffers()
	}},
	{file: "update_framework_tests.cpp", name: "RemoveRole", original: "true", observe: func(p *probe) string {
		s := p.subscribe("", inRoles)
		id := s.offer().GetId().GetValue()
		s.updateFramework(multiRole)
		return fmt.Sprint(s.take("RESCIND").GetRescind().GetOfferId().GetValue() == id)
	}},
	{file: "update_framework_tests.cpp", name: "Constraints", original: "no offers", observe: func(p *probe) string {
		return p.subscribe("", inRoles, hostIs(p.role, "elsewhere")).getsOffers()
	}},
	{file: "update_framework_tests.cpp", name: "ConstraintsChange", original: "offers", observe: func(p *probe) string {
		s := p.subscribe("", inRoles, hostIs(p.role, "elsewhere"))
		s.updateFramework(inRoles, hostIs(p.role, "node0"))
		return s.getsOffers()
	}},
	{file: "master_tests.cpp", name: "OfferTwice", observe: launchesOnOfferTwice(inRole), original: "TASK_LOST REASON_INVALID_OFFERS"},
	{file: "master_tests.cpp", name: "OfferTwicePartitionAware", observe: launchesOnOfferTwice(partitionAware), original: "TASK_DROPPED REASON_INVALID_OFFERS"},
	{file: "master.cpp", name: "NoOffer", original: "TASK_LOST REASON_INVALID_OFFERS", observe: func(p *probe) string {
		s := p.subscribe("", inRole)
		s.offer()
		s.launch(offerIDs(), s.task("t", 1, sleeper))
		return describe(s.update())
	}},
	{file: "master.cpp", name: "DeclinedOffer", original: "TASK_LOST REASON_INVALID_OFFERS", observe: func(p *probe) string {
		s := p.subscribe("", inRole)
		o := s.offer()
		s.decline(o, 3600)
		s.launch(offerIDs(o), s.task("t", 1, sleeper))
		return describe(s.update())
	}},
	{file: "master_validation_tests.cpp", name: "NoResources", observe: launches(0, sleeper), original: "TASK_ERROR REASON_TASK_INVALID"},
	{file: "master_validation_tests.cpp", name: "MoreThanOffered", observe: launches(2, sleeper), original: "TASK_ERROR REASON_TASK_INVALID"},
	{file: "master_validation_tests.cpp", name: "NegativeGrace", original: "TASK_ERROR REASON_TASK_INVALID", meros: "TASK_RUNNING", row: rowGrace,
		observe: launches(1, sleeper+`, "kill_policy": {"grace_period": {"nanoseconds": -1}}`)},
	{file: "master_validation_tests.cpp", name: "CommandAndExecutor", original: "TASK_ERROR REASON_TASK_INVALID",
		observe: launches(1, sleeper+`, "executor": {"executor_id": {"value": "e"}, `+sleeper+`}`)},
	{file: "master_validation_tests.cpp", name: "LimitBelowRequest", original: "TASK_ERROR REASON_TASK_INVALID",
		observe: launches(1, sleeper+`, "limits": {"cpus": {"value": 0.5}}`)},
	{file: "master_validation_tests.cpp", name: "RepeatedTaskID", original: "TASK_ERROR REASON_TASK_INVALID, TASK_RUNNING REASON_RECONCILIATION", observe: func(p *probe) string {
		s := p.running(inRole)
		s.launch(offerIDs(s.offer()), s.task("t", 0.5, sleeper))
		return describe(s.update()) + ", " + s.reconcile("t", "")
	}},
}

var reconciliations = []behaviour{
	{file: "reconciliation_tests.cpp", name: "Running", original: "TASK_RUNNING REASON_RECONCILIATION", observe: func(p *probe) string {
		return p.running(inRole).reconcile("t", "")
	}},
	{file: "master.cpp", name: "RunningOnOtherAgent", original: "TASK_RUNNING REASON_RECONCILIATION", observe: func(p *probe) string {
		return p.running(inRole).reconcile("t", "elsewhere")
	}},
	{file: "reconciliation_tests.cpp", name: "UnknownAgent", observe: asksForUnknown(partitionAware, "elsewhere"), original: "TASK_UNKNOWN REASON_RECONCILIATION"},
	{file: "master.cpp", name: "NoAgent", observe: asksForUnknown(partitionAware, ""), original: "TASK_UNKNOWN REASON_RECONCILIATION"},
	{file: "reconciliation_tests.cpp", name: "UnknownTask", observe: asksForUnknown(inRole, "own"), original: "TASK_LOST REASON_RECONCILIATION"},
	{file: "reconciliation_tests.cpp", name: "UnknownTaskPartitionAware", observe: asksForUnknown(partitionAware, "own"), original: "TASK_GONE REASON_RECONCILIATION"},
	{file: "reconciliation_tests.cpp", name: "Implicit", original: "TASK_RUNNING REASON_RECONCILIATION true", observe: func(p *probe) string {
		s := p.running(inRole)
		s.must("RECONCILE", `"tasks": []`)
		status := s.update()
		return fmt.Sprint(describe(status), " ", status.GetAgentId().GetValue() == s.agent)
	}},
	{file: "reconciliation_tests.cpp", name: "ImplicitAfterEnd", original: "TASK_LOST REASON_RECONCILIATION", observe: func(p *probe) string {
		s := p.running(inRole)
		s.must("KILL", taskRef("t", ""))
		s.acknowledge(s.update())
		s.must("RECONCILE", `"tasks": []`)
		return s.reconcile("nobody", "") // an answer to the first call would come before
	}},
	{file: "master.cpp", name: "ExplicitAfterEnd", original: "TASK_LOST REASON_RECONCILIATION", observe: func(p *probe) string {
		s := p.running(inRole)
		s.must("KILL", taskRef("t", ""))
		s.acknowledge(s.update())
		return s.reconcile("t", s.agent)
	}},
	{file: "reconciliation_tests.cpp", name: "UnacknowledgedEnd", original: "TASK_FINISHED, TASK_FINISHED REASON_RECONCILIATION", observe: func(p *probe) string {
		s := p.subscribe("", inRole)
		s.acknowledge(s.start(`"command": {"value": "true"}`))
		end := s.update()
		s.must("RECONCILE", `"tasks": []`)
		return describe(end) + ", " + describe(s.update())
	}},
	{file: "reconciliation_tests.cpp", name: "EndBehindUnacknowledged", original: "TASK_RUNNING REASON_RECONCILIATION", observe: func(p *probe) string {
		s := p.subscribe("", durable)
		s.launch(offerIDs(s.offer()), s.task("t", 1, `"command": {"value": "true"}`))
		s.update()
		// Each subscription makes the slave repeat its update, which carries the latest state.
		testenv.Eventually(p.t, "the task's resources are free", func() bool {
			s = p.subscribe(s.id, durable)
			s.update()
			s.reconcile("t", "")
			return p.stateHas("/tasks?framework_id="+s.id, "TASK_FINISHED") || s.poll("OFFERS") != nil
		})
		return s.reconcile("t", "")
	}},
	{file: "scheduler_tests.cpp", name: "Kill", original: "TASK_KILLED", observe: func(p *probe) string {
		s := p.running(inRole)
		s.must("KILL", taskRef("t", s.agent))
		return describe(s.update())
	}},
	{file: "command_executor_tests.cpp", name: "KillingState", original: "TASK_KILLING TASK_KILLED", observe: func(p *probe) string {
		s := p.running(inRole + `, "capabilities": [{"type": "TASK_KILLING_STATE"}]`)
		s.must("KILL", taskRef("t", ""))
		first := s.update()
		s.acknowledge(first)
		return describe(first) + " " + describe(s.update())
	}},
	{file: "master_tests.cpp", name: "KillUnknown", original: "TASK_LOST REASON_RECONCILIATION", observe: func(p *probe) string {
		s := p.subscribe("", inRole)
		s.must("KILL", taskRef("nobody", ""))
		return describe(s.update())
	}},
	{file: "reconciliation_tests.cpp", name: "KillUnknownPartitionAware", original: "TASK_UNKNOWN REASON_RECONCILIATION", observe: func(p *probe) string {
		s := p.subscribe("", partitionAware)
		s.must("KILL", taskRef("nobody", ""))
		return describe(s.update())
	}},
	{file: "master.cpp", name: "KillOnOtherAgent", original: "no update", meros: "TASK_KILLED", row: rowKill, observe: func(p *probe) string {
		s := p.running(inRole)
		s.must("KILL", taskRef("t", "elsewhere"))
		return describe(s.update())
	}},
}

// alone moves a probe to a cluster of its own, in which node 0 is the master and node 1 the slave.
func (p *probe) alone(configure func(*master.Config)) *clustertest.Cluster {
	starts := 0
	c := clustertest.Start(p.t, clustertest.Config{Slaves: 2, Resources: resource.Must(reservation(p.role)), Configure: func(i int, node *meros.Config) {
		if i == 0 {
			node.NoSlave = true
			configure(&node.Master)
			return
		}
		starts++ // the cleanup restarts a crashed slave, and one that is gone can only return as a new one
		node.Dir += fmt.Sprint("-", starts)
	}})
	p.url = "http://" + c.Masters()[0]
	return c
}

// afterSlaveIsGone returns what a framework hears of a running task once an operator has marked its
// slave as gone, and then the answer to a reconciliation.
func afterSlaveIsGone(fields string) func(*probe) string {
	return func(p *probe) string {
		c := p.alone(func(*master.Config) {})
		s := p.subscribe("", fields+`, "checkpoint": true`)
		s.acknowledge(s.start(`"command": {"value": "while test -e stdout; do sleep 0.1; done"}`)) // no slave will kill it
		c.Crash(1)
		call := fmt.Sprintf(`{"type": "MARK_AGENT_GONE", "mark_agent_gone": {"agent_id": {"value": %q}}}`, s.agent)
		response, err := http.Post(p.url+masterhttp.OperatorPath, "application/json", strings.NewReader(call))
		require.NoError(p.t, err)
		require.NoError(p.t, response.Body.Close())
		require.Equal(p.t, http.StatusOK, response.StatusCode)

		first := s.update().GetState()
		return fmt.Sprint(first, " ", s.take("FAILURE").GetType(), " ", s.reconcile("t", s.agent))
	}
}

var faults = []behaviour{
	{file: "scheduler_tests.cpp", name: "MasterFailover", original: "SUBSCRIBED TASK_RUNNING REASON_RECONCILIATION", observe: func(p *probe) string {
		c := p.alone(func(*master.Config) {})
		old := p.running(durable)
		c.Restart(0)
		old.awaitEnd()
		s := p.subscribe(old.id, durable)
		s.offer() // the slave is back
		return s.outcome() + " " + s.reconcile("t", s.agent)
	}},
	{file: "master_tests.cpp", name: "OfferTimeout", original: "true", observe: func(p *probe) string {
		p.alone(func(cfg *master.Config) { cfg.OfferTimeout = 100 * time.Millisecond })
		s := p.subscribe("", inRole)
		id := s.offer().GetId().GetValue()
		return fmt.Sprint(s.take("RESCIND").GetRescind().GetOfferId().GetValue() == id)
	}},
	{file: "master.cpp", name: "AgentGone", observe: afterSlaveIsGone(inRole), original: "TASK_LOST FAILURE TASK_LOST REASON_RECONCILIATION"},
	{file: "master.cpp", name: "AgentGonePartitionAware", observe: afterSlaveIsGone(partitionAware),
		original: "TASK_GONE_BY_OPERATOR FAILURE TASK_GONE_BY_OPERATOR REASON_RECONCILIATION"},
}

func reservation(role string) string { return fmt.Sprintf("cpus(%s):1;mem(%[1]s):128", role) }

func TestOriginal(t *testing.T) {
	manual, err := os.ReadFile("../../../docs/migration.md")
	require.NoError(t, err)
	all := slices.Concat(requests, failovers, offers, reconciliations, faults)
	var reserved []string
	for i := range all {
		reserved = append(reserved, reservation(fmt.Sprint("case", i)))
	}
	address := clustertest.Start(t, clustertest.Config{Resources: resource.Must(strings.Join(reserved, ";"))}).Masters()[0]

	for i, b := range all {
		t.Run(b.file+"/"+b.name, func(t *testing.T) {
			t.Parallel()
			got := b.observe(&probe{client: client{t: t, url: "http://" + address}, role: fmt.Sprint("case", i)})
			if b.row == "" {
				require.Equal(t, b.original, got)
				return
			}
			require.NotEqual(t, b.original, got, "it agrees now: update migration.md")
			require.Equal(t, b.meros, got)
			require.True(t, strings.Contains(string(manual), "\n| "+b.row+" |"), "migration.md lacks the row %q", b.row)
		})
	}
}
