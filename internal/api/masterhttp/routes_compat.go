package masterhttp

import (
	"fmt"
	"net/http"
	"runtime/debug"
	"strings"
	"time"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/proto/mesosjson"
	"github.com/meros-project/meros/internal/proto/mesosv1"
	"github.com/meros-project/meros/offer/access"
)

// CompatSource is what the routes for Mesos compatibility need from the master.
type CompatSource struct {
	// Flags returns the master's settings by name. None is secret.
	Flags func() map[string]string
	// Log controls the master's logger.
	Log *Log
}

func (h *handler) compatRoutes() []route {
	routes := []route{
		{pattern: "GET /flags", action: access.ViewCluster, serve: h.flags},
		{pattern: "GET /maintenance/schedule", action: access.ViewCluster, serve: h.view(h.maintenanceSchedule)},
		{pattern: "GET /maintenance/status", action: access.ViewCluster, serve: h.view(h.maintenanceStatus)},
	}
	write := func(method, path string, action access.Action, serve http.HandlerFunc) { // Source.Operate checks the action
		for _, prefix := range []string{"", "/master"} {
			routes = append(routes, route{pattern: method + " " + prefix + path, action: action, scoped: true, serve: h.leading(serve)})
		}
	}
	write("POST", "/maintenance/schedule", access.ManageSlaves, h.bodyAs(mesosv1.OperatorCall_UPDATE_MAINTENANCE_SCHEDULE, "schedule"))
	write("POST", "/machine/down", access.ManageSlaves, h.bodyAs(mesosv1.OperatorCall_START_MAINTENANCE, "machines"))
	write("POST", "/machine/up", access.ManageSlaves, h.bodyAs(mesosv1.OperatorCall_STOP_MAINTENANCE, "machines"))
	if !h.s.MesosCompat {
		return routes
	}
	write("POST", "/teardown", access.Teardown, h.form(mesosv1.OperatorCall_TEARDOWN, "frameworkId", "framework_id", ""))
	write("POST", "/reserve", access.Reserve, h.form(mesosv1.OperatorCall_RESERVE_RESOURCES, "slaveId", "agent_id", "resources"))
	write("POST", "/unreserve", access.Reserve, h.form(mesosv1.OperatorCall_UNRESERVE_RESOURCES, "slaveId", "agent_id", "resources"))
	write("POST", "/create-volumes", access.Reserve, h.form(mesosv1.OperatorCall_CREATE_VOLUMES, "slaveId", "agent_id", "volumes"))
	write("POST", "/destroy-volumes", access.Reserve, h.form(mesosv1.OperatorCall_DESTROY_VOLUMES, "slaveId", "agent_id", "volumes"))
	write("PUT", "/weights", access.SetRole, h.bodyAs(mesosv1.OperatorCall_UPDATE_WEIGHTS, "weight_infos"))
	write("POST", "/quota", access.SetRole, h.bodyAs(mesosv1.OperatorCall_SET_QUOTA, "quota_request"))
	write("DELETE", "/quota/{role...}", access.SetRole, func(w http.ResponseWriter, r *http.Request) {
		h.change(w, r, mesosv1.OperatorCall_REMOVE_QUOTA, []message.Operate{{Verb: message.VerbSetQuota, Role: r.PathValue("role")}})
	})
	return append(routes,
		route{pattern: "GET /files/debug", action: access.ManageMasters, serve: h.listFiles},
		route{pattern: "GET /files/browse", action: access.ManageMasters, serve: h.ofLog(h.browseLog)},
		route{pattern: "GET /files/read", action: access.ManageMasters, serve: h.ofLog(h.readLog)},
		route{pattern: "GET /files/download", action: access.ManageMasters, serve: h.ofLog(h.downloadLog)},
		route{pattern: "GET /help", action: access.Public, serve: h.help},
		route{pattern: "GET /help/master", action: access.Public, serve: h.help},
		route{pattern: "GET /help/master/{path...}", action: access.Public, serve: h.help})
}

func (h *handler) flags(w http.ResponseWriter, _ *http.Request) {
	reply(w, map[string]any{"flags": h.s.Compat.Flags()})
}

// help lists the routes, or those of one path, with the permission that each needs.
func (h *handler) help(w http.ResponseWriter, r *http.Request) {
	type endpoint struct {
		Name string `json:"name"`
		Text string `json:"text"`
	}
	var found []endpoint
	var text strings.Builder
	only := r.PathValue("path")
	for _, rt := range h.routes() {
		if _, path, _ := strings.Cut(rt.pattern, " "); !strings.HasPrefix(path, "/master/") && (only == "" || path == "/"+only) {
			found = append(found, endpoint{path, fmt.Sprintf("%s (permission: %s)", rt.pattern, rt.action)})
			text.WriteString(found[len(found)-1].Text + "\n")
		}
	}
	switch {
	case found == nil:
		http.Error(w, fmt.Sprintf("path %.60q: is not an endpoint; /help lists them", "/"+only), http.StatusBadRequest)
	case r.URL.Query().Get("format") == "json":
		reply(w, map[string]any{"processes": []any{map[string]any{"id": "master", "endpoints": found}}})
	default:
		w.Header().Set("Content-Type", "text/plain; charset=utf-8")
		fmt.Fprint(w, text.String())
	}
}

// versionJSON describes the program. Go builds are reproducible and record neither their time nor
// their user, so the date is that of the commit. Unknown values are empty.
type versionJSON struct {
	Version   string  `json:"version"`
	BuildDate string  `json:"build_date"`
	BuildTime float64 `json:"build_time"`
	BuildUser string  `json:"build_user"`
	Commit    string  `json:"git_sha,omitempty"`
}

func (h *handler) buildInfo(w http.ResponseWriter, _ *http.Request) {
	if h.s.MesosCompat {
		reply(w, h.versionInfo())
	} else { // programs may decode this answer as a map of strings
		reply(w, map[string]string{"version": h.s.Version})
	}
}

func (h *handler) versionInfo() versionJSON {
	out := versionJSON{Version: h.s.Version}
	if info, ok := debug.ReadBuildInfo(); ok {
		for _, s := range info.Settings {
			if at, err := time.Parse(time.RFC3339, s.Value); s.Key == "vcs.time" && err == nil {
				out.BuildDate, out.BuildTime = at.UTC().Format(time.DateTime), mesosjson.Seconds(at)
			} else if s.Key == "vcs.revision" {
				out.Commit = s.Value
			}
		}
	}
	return out
}
