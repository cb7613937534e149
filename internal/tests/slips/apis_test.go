//go:build integration

package slips

import (
	"archive/tar"
	"crypto/sha256"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing/fstest"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/chronos"
	"github.com/meros-project/meros/framework/controller"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/marathon"
	"github.com/meros-project/meros/framework/service"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access/pki"
	"github.com/meros-project/meros/offer/resource"
)

// An api has its valid requests in testdata/NAME.txt.
type api struct {
	name, prefix string
	secured      bool
	fill         func(*world) // makes the requests' targets, and bystanders
	probes       []probe
	forwarders   []forwarder // that serve its routes
}

const (
	apps      = "/service/marathon"
	cron      = "/service/chronos"
	queue     = "/service/queue"
	batchJobs = "/service/meros-batch"
	objects   = "/service/store"
)

var volumeProbes = []probe{{"ash", "/volumes", "id", []string{"bytes"}}, {"birch", "/volumes", "id", []string{"bytes"}}}

var apis = []*api{
	{name: "marathon", forwarders: []forwarder{standby}, prefix: apps, fill: fillMarathon, probes: slices.Concat(volumeProbes, []probe{
		{apps, "/v2/apps", "id", []string{"version"}},
		{apps, "/v2/pods", "id", []string{"version"}},
		{apps, "/v2/groups/blog", "id", []string{"enforceRole"}},
		{apps, "/v2/deployments", "affectedApps", nil},
		{apps, "/v2/groups/news", "id", nil}})},
	{name: "marathon-events", forwarders: []forwarder{standby}, prefix: apps, fill: fillSubscriptions, probes: []probe{{apps, "/v2/eventSubscriptions", "", nil}}},
	{name: "chronos", forwarders: []forwarder{standby}, prefix: cron, fill: fillChronos, probes: []probe{
		{cron, "/v1/scheduler/jobs", "name", []string{"command", "schedule", "parents", "disabled", "successCount", "errorCount"}}}},
	{name: "launcher", forwarders: []forwarder{standby, frameworkTunnel}, prefix: queue, fill: fillLauncher, probes: []probe{
		{queue, "/v1/jobs", "id", []string{"revision", "priority", "state", "reason"}},
		{queue, "/v1/periodic", "name", []string{"every", "status"}}}},
	{name: "launcher-batch", forwarders: []forwarder{follower}, prefix: batchJobs, fill: fillJobs, probes: []probe{
		{batchJobs, "/v1/jobs", "id", []string{"revision", "priority", "state", "reason"}},
		{batchJobs, "/v1/periodic", "name", []string{"every", "status"}}}},
	{name: "controller", forwarders: []forwarder{standby, frameworkTunnel}, prefix: objects, fill: fillController, probes: slices.Concat(volumeProbes, []probe{
		{objects, "/v1/objects", "name", []string{"spec", "status", "deleting"}}})},
	{name: "master", forwarders: []forwarder{follower}, fill: fillMaster, probes: slices.Concat(volumeProbes, []probe{
		{"", "/slaves", "hostname", []string{"state", "deactivated", "reserved_resources"}},
		{"", "/frameworks", "name", []string{"active"}},
		{"", "/quota", "role", []string{"guarantee", "limit", "guarantees", "limits"}},
		{"", "/weights", "role", []string{"weight"}},
		{"", "/pools", "name", []string{"max"}},
		{"", "/maintenance/status", "down_machines", nil},
		{"", "/maintenance/schedule", "hostname", nil},
	})},
	{name: "master-files", forwarders: []forwarder{follower}, fill: fillFiles, probes: []probe{{"", "/filestore", "files", nil}}},
	{name: "master-secured", forwarders: []forwarder{follower}, secured: true, fill: fillSecured, probes: []probe{
		{"", "/secrets", "name", []string{"bytes", "size"}},
		{"", "/access/policy", "", nil},
		{"", "/access/tokens", "principal", nil},
		{"", "/ca", "", nil}}},
	{name: "slave", prefix: "ash", fill: fillTrash, probes: append([]probe{{"ash", "/volumes?trash", "entry", nil}}, volumeProbes...)},
}

// These define an app or a pod with an instance on each slave.
const (
	webApp = `"cmd":"serve","cpus":0.1,"instances":2,"constraints":[["hostname","GROUP_BY","2"]]`
	dbApp  = webApp + `,"role":"db","container":{"type":"MESOS","volumes":[{"containerPath":"data","mode":"RW","persistent":{"size":8}}]}`
	dbPod  = `"role":"db","scaling":{"instances":2},"scheduling":{"placement":{"constraints":[{"fieldName":"hostname","operator":"UNIQUE"}]}},` +
		`"volumes":[{"name":"data","persistent":{"size":8}}],"containers":[{"name":"main","exec":{"command":{"shell":"serve"}},` +
		`"resources":{"cpus":0.1,"mem":32},"volumeMounts":[{"name":"data","mountPath":"data"}]}]`
)

func fillMarathon(w *world) {
	w.register("marathon", func() service.Func {
		return marathon.Service(marathon.Config{Framework: framework.Config{Roles: []string{"*", "db"}}, Level: new(slog.LevelVar)})
	})
	w.must(apps,
		`PUT /v2/apps [{"id":"/db",`+dbApp+`},{"id":"/shop/db",`+dbApp+`},{"id":"/shop/test/db",`+dbApp+`},`+
			`{"id":"/blog/web",`+webApp+`},{"id":"/blog/test/web","cmd":"serve","instances":0}]`,
		`POST /v2/pods {"id":"/pod",`+dbPod+`}`,
		`POST /v2/pods {"id":"/idle","scaling":{"instances":0},"containers":[{"name":"main","exec":{"command":{"shell":"serve"}}}]}`)
	w.learn("$DEPLOYMENT", w.must(apps, `PUT /v2/apps/stuck {"cmd":"serve","cpus":1000}`), `"deploymentId":"(.*?)"`)
	settle()
	settle()

	onAsh := fmt.Sprint(w.runners[0].Running())
	w.learn("$DB", onAsh, `\b(db\.[0-9a-f-]{36})`)
	w.learn("$WEB", onAsh, `(blog_web\.[0-9a-f-]{36})`)
	w.learn("$POD", onAsh, `(pod\.[0-9a-f-]{36})`)
}

func fillSubscriptions(w *world) {
	w.register("marathon", func() service.Func { return marathon.Service(marathon.Config{}) })
	w.values["$HOOK"] = subscriberURL
	w.must(apps, "POST /v2/eventSubscriptions?callbackUrl=$HOOK/old")
}

func fillChronos(w *world) {
	w.register("chronos", func() service.Func { return chronos.Service(chronos.Config{Level: new(slog.LevelVar)}) })
	const job = `POST /v1/scheduler/iso8601 {"name":%q,"command":"serve","schedule":"15 4 * * *","constraints":[["hostname","EQUALS","ash"]]%s}`
	w.must(cron,
		fmt.Sprintf(job, "report", ""),
		fmt.Sprintf(job, "busy", `,"dataProcessingJobType":true,"async":true`),
		fmt.Sprintf(job, "bystander", ""),
		`POST /v1/scheduler/dependency {"name":"child","command":"serve","parents":["bystander"]}`,
		"PUT /v1/scheduler/job/busy", "PUT /v1/scheduler/job/bystander")
	settle()
	w.learn("$RUN", fmt.Sprint(w.runners[0].Running()), `(ct:\d+:\d+:busy)`)
}

func fillLauncher(w *world) {
	w.register("queue", func() service.Func {
		l, err := launcher.New(launcher.Config{Store: store.InCluster()})
		require.NoError(w.t, err)
		return l.Serve
	})
	fillJobs(w)
}

func fillJobs(w *world) {
	w.must(w.api.prefix, "POST /v1/names/paused/pause",
		`POST /v1/jobs {"jobs":[{"id":"runs","name":"a","command":"serve","labels":{"team":"x"}},{"id":"bystander","name":"b","command":"serve"},`+
			`{"id":"failed","name":"a","command":"serve","held":true},{"id":"failed-too","name":"b","command":"serve","held":true},`+
			`{"id":"held","name":"b","command":"serve","held":true},{"id":"waits","name":"paused","command":"serve"},{"id":"call","function":"f"}]}`,
		"POST /v1/jobs/failed/cancel", "POST /v1/jobs/failed-too/cancel",
		`PUT /v1/periodic/nightly {"cron":"15 4 * * *","job":{"command":"serve"}}`,
		`PUT /v1/periodic/paused {"cron":"15 4 * * *","job":{"command":"serve"}}`, "POST /v1/periodic/paused/pause")
}

func fillController(w *world) {
	const load, restart = controller.Value[int]("load"), controller.Event[struct{}]("restart")
	type spec struct {
		Size int `json:"size"`
	}
	kind := controller.Kind[spec, int]{Name: "store", Inputs: []controller.Input{load, restart},
		Reconcile: func(o *controller.Object[spec, int], p *controller.Pass) error {
			if _, sent := restart.Take(p); sent {
				o.Status++
			}
			if n, _, set := load.Get(p); set {
				o.Status = n
			}
			p.Start("main", "", launcher.Task{Role: "store", Slave: offer.SlaveID(w.values["$ASH"]), Volumes: []launcher.Volume{{Path: "data", Size: resource.Units(8)}},
				Task: offer.Task{Command: &offer.Command{Shell: true, Value: "serve"}, Resources: resource.Must("cpus:0.1;mem:32")}})
			return nil
		}}
	w.learnSlave()
	w.register("store", func() service.Func {
		c, err := controller.New(kind, controller.Config{})
		require.NoError(w.t, err)
		return c.Serve
	})
	w.must(objects, `PUT /v1/objects/db {"spec":{}}`, `PUT /v1/objects/bystander {"spec":{}}`)
	settle()
	require.Len(w.t, w.runners[0].Running(), 2, w.must(objects, "GET /v1/objects"))
	w.learn("$VOLUMES", w.must("ash", "GET /volumes"), `"(store~db~\S+?)\.0"`)
}

func (w *world) learnSlave() { w.learn("$ASH", w.must("ash", "GET /state"), `"id":"(s-\d+)"`) }

// fillSlave makes the volumes one and two, which no task has.
func fillSlave(w *world) {
	w.learnSlave()
	const disk = `{"name":"disk","type":"SCALAR","scalar":{"value":%d},"reservations":[{"type":"DYNAMIC","role":"db"}]%s}`
	for _, id := range []string{"one", "two", "three"} {
		w.values["$"+strings.ToUpper(id)] = fmt.Sprintf(disk, 8, `,"disk":{"persistence":{"id":"`+id+`"},"volume":{"mode":"RW","container_path":"data"}}`)
	}
	w.values["$DISK"] = fmt.Sprintf(disk, 8, "")
	w.must("", "POST /reserve slaveId=$ASH&resources=["+fmt.Sprintf(disk, 32, "")+"]", "POST /create-volumes slaveId=$ASH&volumes=[$ONE,$TWO]")

	var archive strings.Builder
	out := tar.NewWriter(&archive)
	require.NoError(w.t, out.AddFS(fstest.MapFS{"rows": {Data: []byte("1 2 3"), Mode: 0o644}}))
	require.NoError(w.t, out.Close())
	w.values["$ARCHIVE"] = archive.String()
}

func fillTrash(w *world) {
	fillSlave(w)
	settle()
	const restore = "PUT /volumes/archive?role=db&id=two $ARCHIVE"
	w.learn("$ENTRY", w.must("ash", restore, restore, restore, "GET /volumes?trash"), `(trash-[0-9a-f]+)`)
}

func fillMaster(w *world) {
	fillSlave(w)
	fillChronos(w)
	w.learn("$FRAMEWORK", w.must("", "GET /frameworks"), `"id":"(f-\d+)"`)
	w.must("",
		`POST /operate {"verb":"quota","role":"team","limit":{"cpus":2}}`,
		`POST /operate {"verb":"quota","role":"team/a","limit":{"cpus":1}}`,
		`PUT /pools/spot {"provider":"cloud","max":1,"types":[{"name":"small","resources":"cpus:1;mem:64"}]}`,
		`POST /maintenance/schedule {"windows":[{"machine_ids":[{"hostname":"cedar"},{"hostname":"elm"}],"unavailability":{"start":{"nanoseconds":1}}}]}`,
		`POST /machine/down [{"hostname":"elm"}]`)
}

func fillSecured(w *world) {
	admin, err := w.nodes[0].Master().CreateToken(w.t.Context(), pki.TokenSpec{Principal: "alice", Groups: []string{"admin"}})
	require.NoError(w.t, err)
	w.login = admin.Token
	w.must("", `PUT /access/policy {"rules":[{"principals":["alice"],"grant":"admin"}]}`)
	w.must("", `PUT /secrets/team {"value":"eA=="}`, `PUT /secrets/team/db {"value":"eA=="}`)
	w.learn("$TOKEN", w.must("", `POST /access/tokens {"principal":"ci","groups":["viewer"]}`), `"id":"(.*?)"`)
}

func fillFiles(w *world) {
	w.values["$DIGEST"] = fmt.Sprintf("%x", sha256.Sum256([]byte("new")))
	w.must("", fmt.Sprintf("PUT /filestore/sha256/%x old", sha256.Sum256([]byte("old"))))
}
