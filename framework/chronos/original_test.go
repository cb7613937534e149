package chronos_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/framework/chronos"
	"github.com/meros-project/meros/framework/clustertest"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// A behaviour is something that a client of Chronos 3 can see. What the original does was read from
// the named file of its repository; the original was not run.
type behaviour struct {
	file, name string
	observe    func(p *probe) string
	original   string
	// If Meros differs, meros is its result, and row is the first cell of a row in migration.md.
	meros, row string
}

// A probe is a client whose job names do not collide with those of other probes: "@" in its requests
// and results stands for its prefix. "OUT" is a file that its jobs can write.
type probe struct {
	*site
	prefix, out string
}

// never is a schedule that is not due during a test.
const never = `"schedule": "R/2100-01-01T00:00:00Z/P1D"`

func (p *probe) request(method, path, body string) (int, string) {
	expand := strings.NewReplacer("@", p.prefix, "OUT", p.out).Replace
	status, text := p.call(method, "/v1/scheduler/"+expand(path), expand(body))
	return status, strings.ReplaceAll(text, p.prefix, "@")
}

func (p *probe) status(method, path, body string) string {
	status, _ := p.request(method, path, body)
	return fmt.Sprint(status)
}

func (p *probe) must(method, path, body string) string {
	status, text := p.request(method, path, body)
	require.Less(p.t, status, 300, "%s %s: %s", method, path, text)
	return text
}

// post submits a small job, and returns the status.
func (p *probe) post(name, fields string) string {
	path := "iso8601"
	if strings.Contains(fields, `"parents"`) {
		path = "dependency"
	}
	if !strings.Contains(fields, `"command"`) {
		fields += `, "command": "true"`
	}
	return p.status("POST", path, fmt.Sprintf(`{"name": %q, "cpus": 0.5, "mem": 32, "disk": 1, %s}`, name, fields))
}

func (p *probe) add(name, fields string) { require.Equal(p.t, "204", p.post(name, fields), fields) }

// get returns some fields of a JSON object, separated by spaces.
func (p *probe) get(path string, keys ...string) string {
	var object map[string]json.RawMessage
	require.NoError(p.t, json.Unmarshal([]byte(p.must("GET", path, "")), &object))
	var values []string
	for _, key := range keys {
		values = append(values, strings.Trim(string(object[key]), `"`))
	}
	return strings.Join(values, " ")
}

// runs waits until a job has nothing more to do, and returns the outcomes of its attempts.
func (p *probe) runs(name string) string {
	var history struct {
		Rows       []chronos.Row
		Unfinished []time.Time
	}
	p.until(func() bool {
		require.NoError(p.t, json.Unmarshal([]byte(p.must("GET", "history/"+name, "")), &history))
		return len(history.Unfinished) == 0
	})
	outcomes := []string{}
	for _, row := range history.Rows {
		outcomes = append(outcomes, row.Status)
	}
	return fmt.Sprint(outcomes)
}

func (p *probe) run(name string) string {
	p.must("PUT", "job/"+name, "")
	return p.runs(name)
}

func (p *probe) awaitState(name, state string) {
	p.until(func() bool {
		return regexp.MustCompile(`"name":"` + name + `","status":"\w+","state":"` + state + `"`).MatchString(p.must("GET", "jobs/summary", ""))
	})
}

func (p *probe) search(query string) string {
	var jobs []chronos.Job
	require.NoError(p.t, json.Unmarshal([]byte(p.must("GET", "jobs/search?"+query, "")), &jobs))
	names := []string{}
	for _, j := range jobs {
		names = append(names, j.Name)
	}
	return fmt.Sprint(names)
}

func answers(method, path string) func(*probe) string {
	return func(p *probe) string { return p.status(method, path, "") }
}

func posting(fields string) func(*probe) string {
	return func(p *probe) string { return p.post("@a", fields) }
}

// shows posts a job and reads some of its fields back.
func shows(fields string, keys ...string) func(*probe) string {
	return func(p *probe) string {
		if status := p.post("@a", fields); status != "204" {
			return status
		}
		return p.get("job/@a", keys...)
	}
}

func firstRun(schedule, zone string) func(*probe) string {
	return shows(fmt.Sprintf(`"schedule": %q, "scheduleTimeZone": %q`, schedule, zone), "nextRun")
}

// outcomes posts a job and returns the runs that it has had once it is idle.
func outcomes(fields string) func(*probe) string {
	return func(p *probe) string {
		p.add("@a", fields)
		return p.runs("@a")
	}
}

// prints runs a job on request, and returns what it has written to OUT.
func prints(fields, query string) func(*probe) string {
	return func(p *probe) string {
		p.add("@a", never+", "+fields)
		p.must("PUT", "job/@a"+query, "")
		require.Equal(p.t, "[SUCCESS]", p.runs("@a"))
		text, err := os.ReadFile(p.out)
		require.NoError(p.t, err)
		clock := regexp.MustCompile(`\d{13}`)
		return clock.ReplaceAllString(strings.ReplaceAll(strings.TrimSpace(string(text)), p.prefix, "@"), "TIME")
	}
}

// places reports whether a job with a constraint runs on the only slave, or says that it cannot.
func places(constraint string) func(*probe) string {
	return func(p *probe) (result string) {
		p.add("@a", never+`, "constraints": [`+constraint+`]`)
		defer p.must("DELETE", "job/@a", "")
		p.must("PUT", "job/@a", "")
		p.until(func() bool {
			if p.get("job/@a", "successCount") == "1" {
				result = "runs"
			} else if why := p.get("job/stat/@a", "waiting"); strings.Contains(why, "cannot start") || strings.Contains(why, "excludes") {
				result = "waits"
			}
			return result != ""
		})
		return result
	}
}

// family adds the jobs @a and @b, and @c, which depends on both.
func (p *probe) family() {
	p.add("@a", never)
	p.add("@b", never)
	p.add("@c", `"parents": ["@a", "@b"]`)
}

// childAfter marks jobs of the family as successful, and returns the runs of the child.
func childAfter(marked ...string) func(*probe) string {
	return func(p *probe) string {
		p.family()
		for _, name := range marked {
			p.must("PUT", "job/success/"+name, "")
			p.runs("@c")
		}
		return p.runs("@c")
	}
}

// The first cells of the rows in migration.md.
const (
	rowStatus     = "an invalid job; an unknown job"
	rowDoubtful   = "doubtful definitions"
	rowPast       = "a schedule that starts in the past"
	rowManual     = "`PUT /job/NAME`"
	rowVariables  = "a run's variables"
	rowConstraint = "constraints"
	rowParents    = "deleting a parent"
	rowMarked     = "marking a child as successful"
	rowRetries    = "a job whose last run failed"
	rowCounters   = "`successCount` and other results in a request"
	rowSearch     = "`jobs/search?any=`"
	rowOrigins    = "requests from web pages"
)

var schedules = []behaviour{
	{file: "Iso8601ExpressionParserSpec.scala", name: "Count", observe: shows(`"schedule": "R5/2100-03-01T13:00:00Z/P1D"`, "schedule"), original: "R5/2100-03-01T13:00:00.000Z/P1D"},
	{file: "Iso8601ExpressionParserSpec.scala", name: "Endless", observe: firstRun("R/2100-03-01T13:00:00Z/P1D", ""), original: "2100-03-01T13:00:00.000Z"},
	{file: "Iso8601ExpressionParserSpec.scala", name: "NoStart", observe: outcomes(`"schedule": "R1//P1D"`), original: "[SUCCESS]"},
	{file: "Iso8601ExpressionParserSpec.scala", name: "EmptyPeriod", observe: outcomes(`"schedule": "R1//P"`), original: "[SUCCESS]"},
	{file: "Iso8601ExpressionParserSpec.scala", name: "ShortZone", observe: firstRun("R/2100-01-05T13:00:00Z/P1D", "PST"), original: "2100-01-05T21:00:00.000Z"},
	{file: "Iso8601ExpressionParserSpec.scala", name: "NamedZone", observe: firstRun("R/2100-01-05T13:00:00Z/P1D", "Europe/Paris"), original: "2100-01-05T12:00:00.000Z"},
	{file: "Iso8601ExpressionParserSpec.scala", name: "ZoneOverOffset", observe: firstRun("R/2100-01-05T13:00:00-04:00/P1D", "PST"), original: "2100-01-05T21:00:00.000Z"},
	{file: "Iso8601ExpressionParserSpec.scala", name: "DateOnly", observe: firstRun("R/2100-01-05/P1D", "PST"), original: "2100-01-05T08:00:00.000Z"},
	{file: "Iso8601ExpressionParserSpec.scala", name: "Dhaka", observe: firstRun("R/2100-01-05T13:00:00Z/P1D", "BST"), original: "2100-01-05T07:00:00.000Z", meros: "422", row: rowDoubtful},
	{file: "Iso8601ExpressionParserSpec.scala", name: "NoPeriod", observe: posting(`"schedule": "R/2100-01-05T13:00:00Z"`), original: "400", meros: "422", row: rowStatus},
	{file: "Iso8601Expressions.scala", name: "UnknownZone", observe: firstRun("R/2100-01-05T13:00:00Z/P1D", "Nowhere"), original: "2100-01-05T13:00:00.000Z", meros: "422", row: rowDoubtful},
	{file: "Iso8601Expressions.scala", name: "OffsetInHours", observe: firstRun("R/2100-01-05T13:00:00+02/P1D", ""), original: "2100-01-05T11:00:00.000Z"},
	{file: "Iso8601Expressions.scala", name: "MinutesAndOffset", observe: firstRun("R/2100-01-05T13:00+0230/P1D", ""), original: "2100-01-05T10:30:00.000Z"},
	{file: "Iso8601Expressions.scala", name: "HourOnly", observe: firstRun("R/2100-01-05T13Z/P1D", ""), original: "2100-01-05T13:00:00.000Z"},
	{file: "Iso8601JobResource.scala", name: "Unreadable", observe: posting(`"schedule": "soon"`), original: "400", meros: "422", row: rowStatus},
	{file: "Iso8601JobResource.scala", name: "Before1970", observe: posting(`"schedule": "R/1960-01-01T00:00:00Z/P1D"`), original: "400", meros: "422", row: rowStatus},
	{file: "JobDeserializer.scala", name: "NoSchedule", observe: outcomes(`"retries": 0`), original: "[SUCCESS]"},
	{file: "JobSchedulerSpec.scala", name: "Future", observe: outcomes(never), original: "[]"},
	{file: "JobSchedulerSpec.scala", name: "Disabled", observe: outcomes(`"schedule": "R1//P1D", "disabled": true`), original: "[]"},
	{file: "JobSchedulerSpec.scala", name: "NoRepeats", observe: outcomes(`"schedule": "R0//P1D"`), original: "[]"},
	{file: "JobUtilsSpec.scala", name: "OnceInThePast", observe: outcomes(`"schedule": "R1/2020-01-01T00:00:00Z/PT0S"`), original: "[SUCCESS]"},
	{file: "JobSchedulerSpec.scala", name: "EndlessFromThePast", observe: outcomes(`"schedule": "R/2020-01-01T00:00:00Z/P100Y"`), original: "[SUCCESS]", meros: "[]", row: rowPast},
	{file: "JobUtilsSpec.scala", name: "RepeatsFromThePast", original: "R4 false", meros: "R0 true", row: rowPast, observe: func(p *probe) string {
		outcomes(`"schedule": "R5/2020-01-01T00:00:00Z/P1D"`)(p)
		return p.get("job/@a", "schedule")[:2] + " " + p.get("job/@a", "disabled")
	}},
	{file: "JobUtilsSpec.scala", name: "CountsDown", original: "R2", observe: func(p *probe) string {
		p.add("@a", `"schedule": "R3//P1D"`)
		p.until(func() bool { return p.get("job/@a", "successCount") == "1" })
		return p.get("job/@a", "schedule")[:2]
	}},
	{file: "JobScheduler.scala", name: "Exhausted", original: "true 1", observe: func(p *probe) string {
		outcomes(`"schedule": "R1//P1D"`)(p)
		return p.get("job/@a", "disabled", "successCount")
	}},
}

var definitions = []behaviour{
	{file: "JobDeserializer.scala", name: "Defaults", observe: shows(never, "shell", "retries", "disabled", "concurrent", "lastError", "uris"), original: "true 2 false false  []"},
	{file: "SerDeTest.scala", name: "RoundTrip", original: `7 true [["rack","LIKE","r[1-3]"]] [{"name":"A","value":"b"}]`,
		observe: shows(never+`, "retries": 7, "softError": true, "constraints": [["rack", "LIKE", "r[1-3]"]], "environmentVariables": [{"name": "A", "value": "b"}]`,
			"retries", "softError", "constraints", "environmentVariables")},
	{file: "SerDeTest.scala", name: "Counters", observe: shows(never+`, "successCount": 10`, "successCount"), original: "10", meros: "0", row: rowCounters},
	{file: "JobSerializer.scala", name: "ContainerDefaults", original: "DOCKER HOST [] false", observe: func(p *probe) string {
		var k map[string]any
		require.NoError(p.t, json.Unmarshal([]byte(shows(never+`, "container": {"image": "x"}`, "container")(p)), &k))
		return fmt.Sprintf("%v %v %v %v", k["type"], k["network"], k["volumes"], k["forcePullImage"])
	}},
	{file: "SerDeTest.scala", name: "RelativeVolume", original: "204",
		observe: posting(never + `, "container": {"image": "x", "volumes": [{"hostPath": "/srv/a", "containerPath": "data/a", "mode": "RO"}]}`)},
	{file: "SerDeTest.scala", name: "VolumeWithoutHostPath", original: "204", meros: "422", row: rowDoubtful,
		observe: posting(never + `, "container": {"image": "x", "volumes": [{"containerPath": "/data"}]}`)},
	{file: "JobDeserializer.scala", name: "EmptyContainer", observe: shows(never+`, "container": {}`, "container"), original: ""},
	{file: "JobDeserializer.scala", name: "ContainerWithoutImage", observe: posting(never + `, "container": {"type": "DOCKER"}`), original: "204", meros: "422", row: rowDoubtful},
	{file: "JobDeserializer.scala", name: "UnknownOperator", observe: posting(never + `, "constraints": [["rack", "NEAR", "r1"]]`), original: "204", meros: "422", row: rowDoubtful},
	{file: "JobUtilsSpec.scala", name: "NameWithDots", observe: func(p *probe) string { return p.post("@a.b", never) }, original: "204"},
	{file: "JobUtils.scala", name: "HiddenName", observe: func(p *probe) string { return p.post(".@a", never) }, original: "204", meros: "422", row: rowDoubtful},
	{file: "Iso8601JobResource.scala", name: "NameWithSpace", observe: func(p *probe) string { return p.post("@a b", never) }, original: "400", meros: "422", row: rowStatus},
	{file: "Iso8601JobResource.scala", name: "Replace", original: "new", observe: func(p *probe) string {
		p.add("@a", never+`, "description": "old"`)
		return shows(never+`, "description": "new"`, "description")(p)
	}},
	{file: "JobManagementResource.scala", name: "URIsAsFetch", observe: shows(never+`, "uris": ["http://127.0.0.1:1/x"]`, "fetch"),
		original: `[{"uri":"http://127.0.0.1:1/x","executable":false,"cache":false,"extract":true}]`},
	{file: "JobManagementResource.scala", name: "GetUnknown", observe: answers("GET", "job/@a"), original: "400", meros: "404", row: rowStatus},
	{file: "JobManagementResource.scala", name: "DeleteUnknown", observe: answers("DELETE", "job/@a"), original: "400", meros: "404", row: rowStatus},
	{file: "JobManagementResource.scala", name: "RunUnknown", observe: answers("PUT", "job/@a"), original: "400", meros: "404", row: rowStatus},
	{file: "JobManagementResource.scala", name: "MarkUnknown", observe: answers("PUT", "job/success/@a"), original: "200", meros: "404", row: rowStatus},
	{file: "TaskManagementResource.scala", name: "KillUnknown", observe: answers("DELETE", "task/kill/@a"), original: "400", meros: "404", row: rowStatus},
	{file: "JobManagementResource.scala", name: "SearchPage", original: "[@b]", observe: func(p *probe) string {
		p.family()
		return p.search("name=@&command=TRU&offset=1&limit=1")
	}},
	{file: "JobManagementResource.scala", name: "SearchAny", original: "[@a @b]", meros: "[]", row: rowSearch, observe: func(p *probe) string {
		p.family()
		return p.search("name=@a&any=@b")
	}},
	{file: "CorsFilter.scala", name: "AnyOrigin", original: "*", meros: "", row: rowOrigins, observe: func(p *probe) string {
		answer, err := http.Get(p.url + "/v1/scheduler/jobs")
		require.NoError(p.t, err)
		defer answer.Body.Close()
		return answer.Header.Get("Access-Control-Allow-Origin")
	}},
}

var dependencies = []behaviour{
	{file: "JobGraphSpec.scala", name: "OneOfTwoParents", observe: childAfter("@a", "@a"), original: "[]"},
	{file: "JobGraphSpec.scala", name: "BothParents", observe: childAfter("@a", "@b"), original: "[SUCCESS]"},
	{file: "JobGraphSpec.scala", name: "BothParentsAgain", observe: childAfter("@a", "@b", "@b", "@a"), original: "[SUCCESS SUCCESS]"},
	{file: "JobScheduler.scala", name: "MarkedChild", observe: childAfter("@a", "@c", "@b"), original: "[]", meros: "[SUCCESS]", row: rowMarked},
	{file: "JobGraphSpec.scala", name: "RepeatedParent", original: `["@b"]`, observe: func(p *probe) string {
		p.add("@b", never)
		return shows(`"parents": ["@b", "@b"]`, "parents")(p)
	}},
	{file: "JobGraphSpec.scala", name: "Cycle", original: "400", meros: "409", row: rowStatus, observe: func(p *probe) string {
		p.family()
		return p.post("@a", `"parents": ["@c"]`)
	}},
	{file: "JobSchedulerSpec.scala", name: "DisabledChild", original: "[]", observe: func(p *probe) string {
		p.add("@a", never)
		p.add("@b", `"parents": ["@a"], "disabled": true`)
		p.run("@a")
		return p.runs("@b")
	}},
	{file: "JobScheduler.scala", name: "FailedParents", original: "[] [SUCCESS]", observe: func(p *probe) string {
		p.add("@hard", never+`, "command": "false", "retries": 0`)
		p.add("@soft", never+`, "command": "false", "retries": 0, "softError": true`)
		p.add("@a", `"parents": ["@hard"]`)
		p.add("@b", `"parents": ["@soft"]`)
		p.run("@hard")
		p.run("@soft")
		return p.runs("@a") + " " + p.runs("@b")
	}},
	{file: "DependentJobResource.scala", name: "ScheduledBecomesChild", original: ` ["@b"]`, observe: func(p *probe) string {
		p.family()
		return shows(`"parents": ["@b"]`, "schedule", "parents")(p)
	}},
	{file: "Iso8601JobResource.scala", name: "ChildBecomesScheduled", original: "204", observe: func(p *probe) string {
		p.family()
		p.add("@c", never)
		return p.status("DELETE", "job/@a", "")
	}},
	{file: "JobManagementResource.scala", name: "DeleteParent", original: "204", meros: "409", row: rowParents, observe: func(p *probe) string {
		p.family()
		return p.status("DELETE", "job/@a", "")
	}},
	{file: "Exporter.scala", name: "Graph", original: "[node,@a,success,idle node,@b,fresh,idle node,@c,fresh,idle link,@a,@c link,@b,@c]", observe: func(p *probe) string {
		childAfter("@a")(p)
		return fmt.Sprint(regexp.MustCompile(`.*@.*`).FindAllString(p.must("GET", "graph/csv", ""), -1))
	}},
}

var runs = []behaviour{
	{file: "TaskManager.scala", name: "RunDisabled", original: "[]", observe: func(p *probe) string {
		p.add("@a", never+`, "disabled": true`)
		p.request("PUT", "job/@a", "")
		return p.runs("@a")
	}},
	{file: "JobManagementResource.scala", name: "RunDisabledStatus", original: "204", meros: "409", row: rowManual, observe: func(p *probe) string {
		p.add("@a", never+`, "disabled": true`)
		return p.status("PUT", "job/@a", "")
	}},
	{file: "TaskManager.scala", name: "RunExhausted", original: "[SUCCESS]", meros: "[SUCCESS SUCCESS]", row: rowManual, observe: func(p *probe) string {
		outcomes(`"schedule": "R1//P1D"`)(p)
		return p.run("@a")
	}},
	{file: "JobManagementResource.scala", name: "RunUnscheduled", original: "[SUCCESS]", observe: func(p *probe) string {
		p.add("@a", `"schedule": "R0//P1D"`)
		return p.run("@a")
	}},
	{file: "JobUtilsSpec.scala", name: "ArgumentsOfTheRequest", observe: prints(`"command": "echo >OUT day"`, "?arguments=-n+1:2"), original: "day -n 1:2"},
	{file: "TaskUtilsSpec.scala", name: "Semicolon", observe: prints(`"command": "echo >OUT"`, "?arguments=1+%3B+false"), original: "1 false"},
	{file: "MesosTaskBuilder.scala", name: "ShellSyntaxInArguments", observe: prints(`"command": "echo >OUT"`, "?arguments=$((6*7))"), original: "42", meros: "$((6*7))", row: rowManual},
	{file: "TaskUtilsSpec.scala", name: "ArgumentsOfTheJob", observe: prints(`"command": "echo >OUT day", "arguments": ["1"]`, ""), original: "day 1"},
	{file: "TaskUtilsSpec.scala", name: "TaskID", observe: prints(`"command": "echo $mesos_task_id >OUT"`, ""), original: "ct:TIME:0:@a:", meros: "ct:TIME:0:@a", row: rowVariables},
	{file: "MesosTaskBuilderSpec.scala", name: "Variables", original: "@a me node0 TIME 0 0.5",
		observe: prints(`"owner": "me", "command": "echo $CHRONOS_JOB_NAME $CHRONOS_JOB_OWNER $HOST $CHRONOS_JOB_RUN_TIME $CHRONOS_JOB_RUN_ATTEMPT $CHRONOS_RESOURCE_CPU >OUT"`, "")},
	{file: "MesosTaskBuilderSpec.scala", name: "WholeAmounts", observe: prints(`"command": "echo $CHRONOS_RESOURCE_MEM >OUT"`, ""), original: "32.0", meros: "32", row: rowVariables},
	{file: "MesosTaskBuilderSpec.scala", name: "OwnVariables", original: "b @a",
		observe: prints(`"command": "echo $A $CHRONOS_JOB_NAME >OUT", "environmentVariables": [{"name": "A", "value": "b"}, {"name": "CHRONOS_JOB_NAME", "value": "x"}]`, "")},
	{file: "MesosTaskBuilder.scala", name: "RepeatedVariable", original: "first", meros: "last", row: rowVariables,
		observe: prints(`"command": "echo $A >OUT", "environmentVariables": [{"name": "A", "value": "first"}, {"name": "A", "value": "last"}]`, "")},
	{file: "JobScheduler.scala", name: "Retries", original: "[FAILURE FAILURE] 1 1", observe: func(p *probe) string {
		p.add("@a", never+`, "command": "false", "retries": 1`)
		return p.run("@a") + " " + p.get("job/@a", "errorCount", "errorsSinceLastSuccess")
	}},
	{file: "JobScheduler.scala", name: "RetriesAfterFailure", original: "[FAILURE FAILURE FAILURE]", meros: "[FAILURE FAILURE FAILURE FAILURE]", row: rowRetries,
		observe: func(p *probe) string {
			p.add("@a", never+`, "command": "false", "retries": 1`)
			p.run("@a")
			return p.run("@a")
		}},
	{file: "JobScheduler.scala", name: "MarkClearsErrors", original: "1 1 0", observe: func(p *probe) string {
		p.add("@a", never+`, "command": "false", "retries": 0`)
		p.run("@a")
		p.must("PUT", "job/success/@a", "")
		return p.get("job/@a", "successCount", "errorCount", "errorsSinceLastSuccess")
	}},
	{file: "JobStatsSpec.scala", name: "ConcurrentRunsKilled", original: "[KILLED KILLED] 0", observe: func(p *probe) string {
		p.add("@a", never+`, "command": "exec sleep 1000", "concurrent": true`)
		for _, state := range []string{"1 running", "2 running"} {
			p.must("PUT", "job/@a", "")
			p.awaitState("@a", state)
		}
		p.must("DELETE", "task/kill/@a", "")
		return p.runs("@a") + " " + p.get("job/@a", "errorCount")
	}},
	{file: "TaskManager.scala", name: "RequestsWhileQueued", original: "1", meros: "2", row: rowManual, observe: func(p *probe) string {
		p.add("@a", never+`, "constraints": [["rack", "EQUALS", "none"]]`)
		defer p.must("DELETE", "job/@a", "")
		p.must("PUT", "job/@a", "")
		p.must("PUT", "job/@a", "")
		return fmt.Sprint(strings.Count(p.get("history/@a", "unfinished"), "Z"))
	}},
}

var constraints = []behaviour{
	{file: "EqualsConstraintSpec.scala", name: "Equal", observe: places(`["rack", "EQUALS", "r1"]`), original: "runs"},
	{file: "EqualsConstraintSpec.scala", name: "NotEqual", observe: places(`["rack", "EQUALS", "r2"]`), original: "waits"},
	{file: "EqualsConstraint.scala", name: "EqualNumber", observe: places(`["floor", "EQUALS", "3"]`), original: "waits", meros: "runs", row: rowConstraint},
	{file: "LikeConstraintSpec.scala", name: "Like", observe: places(`["rack", "LIKE", "r0|r[1-3]"]`), original: "runs"},
	{file: "LikeConstraint.scala", name: "LikeAPart", observe: places(`["rack", "LIKE", "r"]`), original: "waits"},
	{file: "LikeConstraintSpec.scala", name: "LikeNumber", observe: places(`["floor", "LIKE", "3\\.0"]`), original: "runs", meros: "waits", row: rowConstraint},
	{file: "UnlikeConstraintSpec.scala", name: "Unlike", observe: places(`["rack", "UNLIKE", "r[2-3]"]`), original: "runs"},
	{file: "UnlikeConstraintSpec.scala", name: "NotUnlike", observe: places(`["rack", "UNLIKE", "r[1-3]"]`), original: "waits"},
	{file: "UnlikeConstraint.scala", name: "UnlikeWithoutAttribute", observe: places(`["row", "UNLIKE", "a"]`), original: "waits", meros: "runs", row: rowConstraint},
	{file: "ConstraintCheckerSpec.scala", name: "Hostname", observe: places(`["hostname", "EQUALS", "node0"]`), original: "runs"},
	{file: "ConstraintCheckerSpec.scala", name: "OtherHostname", observe: places(`["hostname", "EQUALS", "node1"]`), original: "waits"},
}

func TestOriginal(t *testing.T) {
	manual, err := os.ReadFile("../../docs/migration.md")
	require.NoError(t, err)
	attributes, err := offer.ParseAttributes("rack:r1;floor:3")
	require.NoError(t, err)
	x := startSiteOn(t, chronos.Config{RetryAfter: time.Millisecond}, clustertest.Config{Resources: resource.Must("cpus:64;mem:4096;disk:4096"),
		Configure: func(_ int, node *meros.Config) { node.Slave.Attributes = attributes }})
	dir, err := meros.TempDir("chronos-")
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, os.RemoveAll(dir)) })
	require.NoError(t, os.Chmod(dir, 0o777)) // tasks have a user of their own

	for i, b := range slices.Concat(schedules, definitions, dependencies, runs, constraints) {
		t.Run(b.file+"/"+b.name, func(t *testing.T) {
			t.Parallel()
			prefix := fmt.Sprintf("case%03d-", i)
			got := b.observe(&probe{site: &site{t: t, c: x.c, url: x.url}, prefix: prefix, out: filepath.Join(dir, prefix)})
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
